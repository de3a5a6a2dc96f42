package dev.stardust.vm.catalog;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.volume.WriteBatch;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;

/**
 * The value of {@code replicas/VOLUME}: what a guest has flushed to a volume, as chunks of the ring. Ids are hex.
 *
 * @param holder id of the host whose own copy has all this, and may have more
 * @param base the manifest of what it had at one moment
 * @param head the last batch of writes; null if there is none
 * @param since the last batch that {@code base} has in it, or null
 * @param bytes of the batches after that
 * @param batches their number
 */
public record ReplicaEntry(String holder, String base, String head, String since, long bytes, int batches) {
    /** One without batches. */
    public static ReplicaEntry of(String holder, String base) {
        return new ReplicaEntry(holder, base, null, null, 0, 0);
    }

    /** The same with one batch more, of that host. */
    public ReplicaEntry plus(String writer, String batch, long batchBytes) {
        return new ReplicaEntry(writer, base, batch, since, bytes + batchBytes, batches + 1);
    }

    /** The same on a manifest that has all of an earlier one in it. */
    public ReplicaEntry after(ReplicaEntry earlier, String folded) {
        return new ReplicaEntry(holder, folded, head, earlier.head, bytes - earlier.bytes, batches - earlier.batches);
    }

    /** The chunk of a batch; zeros for none. */
    public static ChunkId id(String batch) {
        return batch == null ? ChunkId.ZERO : ChunkId.ofHex(batch);
    }

    /** The batches that its base lacks, the oldest first. */
    public List<Map.Entry<ChunkId, WriteBatch>> chain(ChunkSource source) throws IOException {
        return WriteBatch.chain(id(since), id(head), source);
    }

    /**
     * What writes a volume's entry for a VM, if that still has its place.
     *
     * @param next makes it of the one before, or of null
     */
    public static Change<ReplicaEntry> change(
            Picture picture, String volume, String vm, Placement place, UnaryOperator<ReplicaEntry> next) {
        if (!picture.isAt(vm, place.host(), place.epoch())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "VM " + vm + " was given to another host, and may not write to " + volume + " here");
        }
        ReplicaEntry entry = next.apply(picture.find(Kind.REPLICAS, volume).orElse(null));
        return new Change<>(
                List.of(picture.unchanged(Kind.PLACEMENTS, vm), picture.unchanged(Kind.REPLICAS, volume)),
                List.of(Kind.REPLICAS.put(volume, entry)),
                entry);
    }
}
