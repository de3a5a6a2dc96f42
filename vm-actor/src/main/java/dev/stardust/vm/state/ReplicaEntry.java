package dev.stardust.vm.state;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.volume.WriteBatch;
import java.io.IOException;
import java.util.List;
import java.util.Map;

/**
 * The replica in the chunk store that an earlier release has kept of a volume, under the cluster state key {@code
 * replicas/VOLUME}, or of a VM's own disk ({@link DiskReplicas}): a base manifest plus a chain of the write batches that the
 * guest has flushed since. Ids are hex.
 *
 * @param holder id of the host whose local copy has all of this data, and possibly newer writes
 * @param base the manifest of the volume at an earlier point in time
 * @param head the newest write batch, or null
 * @param since the newest batch that {@code base} includes, or null
 * @param bytes the size of the batches after {@code since}
 * @param batches the number of those batches
 */
public record ReplicaEntry(String holder, String base, String head, String since, long bytes, int batches) {

    /** Creates a replica without batches. */
    public static ReplicaEntry of(String holder, String base) {
        return new ReplicaEntry(holder, base, null, null, 0, 0);
    }

    /** Returns a copy after the holder's local copy has moved to another host. */
    ReplicaEntry heldBy(String other) {
        return new ReplicaEntry(other, base, head, since, bytes, batches);
    }

    /** Returns the chunk id of a batch, or the zero id for null. */
    public static ChunkId id(String batch) {
        return batch == null ? ChunkId.ZERO : ChunkId.ofHex(batch);
    }

    /** Returns the batches that the base does not include, oldest first. */
    public List<Map.Entry<ChunkId, WriteBatch>> chain(ChunkSource source) throws IOException {
        return WriteBatch.chain(id(since), id(head), source);
    }
}
