package dev.stardust.ops.member;

import dev.stardust.chunk.file.SealedJson;
import dev.stardust.vm.layout.DataLayout;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.UUID;

/**
 * Who a node is, in {@code id.json}: made once, kept for ever.
 *
 * @param hostId unique in the cluster
 * @param cluster UUID of its cluster, empty while it has none
 * @param peerId its peer in the registry, empty while it has none
 * @param generation of that registry: 0 of the first, else when it was made by a recovery
 */
public record Identity(String hostId, String cluster, String peerId, long generation) {
    private static final String KIND = "stardust-node";
    /** Version of the whole data folder: an older program refuses a newer folder. */
    static final int VERSION = 1;

    /** One of a cluster that was never recovered. */
    public Identity(String hostId, String cluster, String peerId) {
        this(hostId, cluster, peerId, 0);
    }

    public static Identity loadOrCreate(Path data, String name) throws IOException {
        Path file = DataLayout.identity(data);
        if (Files.exists(file)) {
            return SealedJson.read(file, KIND, VERSION, Identity.class);
        }
        return create(data, name);
    }

    /** Gives a data directory a new host id, outside any cluster. */
    public static Identity create(Path data, String name) throws IOException {
        byte[] random = new byte[4];
        new SecureRandom().nextBytes(random);
        Identity identity = new Identity(name + "-" + HexFormat.of().formatHex(random), "", "");
        identity.save(data);
        return identity;
    }

    public void save(Path data) throws IOException {
        SealedJson.write(DataLayout.identity(data), KIND, VERSION, this);
    }

    public Identity inCluster(String uuid, String peer) {
        return new Identity(hostId, uuid, peer, generation);
    }

    /** The same in another registry of its cluster. */
    public Identity inGeneration(long other) {
        return new Identity(hostId, cluster, peerId, other);
    }

    /** What Raft knows its registry by: peers of another generation are strangers. */
    public UUID group() {
        return generation == 0
                ? UUID.fromString(cluster)
                : UUID.nameUUIDFromBytes((cluster + "/" + generation).getBytes(StandardCharsets.UTF_8));
    }

    /** Where that is kept. */
    public Path raftFolder(Path data) {
        return DataLayout.raft(data, generation);
    }
}
