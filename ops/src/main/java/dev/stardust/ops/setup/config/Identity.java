package dev.stardust.ops.setup.config;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.UUID;

/**
 * The persistent identity of a node, stored in {@code id.json}: its host id and the cluster that it belongs to.
 *
 * @param hostId unique in the cluster
 * @param cluster the cluster's UUID, or empty while the node is in no cluster
 * @param peerId the node's Raft peer id, or empty while it has none
 * @param generation the generation of the cluster state: 0 for the original, otherwise the time of the recovery
 *     that created it
 */
public record Identity(String hostId, String cluster, String peerId, long generation) {
    private static final String KIND = "stardust-node";
    /** The format version of the whole data directory. An older program rejects a newer directory. */
    static final int VERSION = 2;

    /** Creates an identity in a cluster that was never recovered. */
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

    /**
     * Like {@link #loadOrCreate}, for a node that is about to use the directory. Older programs reject it from then on,
     * because they would ignore the overlays of disks and show stale data.
     */
    public static Identity loadAndUpgrade(Path data, String name) throws IOException {
        Identity identity = loadOrCreate(data, name);
        if (opensInPreviousVersion(data)) {
            identity.save(data);
        }
        return identity;
    }

    private static boolean opensInPreviousVersion(Path data) {
        try {
            SealedJson.read(DataLayout.identity(data), KIND, VERSION - 1, Identity.class);
            return true;
        } catch (IOException e) {
            return false;
        }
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

    /** Returns this identity in another generation of the cluster state. */
    public Identity inGeneration(long other) {
        return new Identity(hostId, cluster, peerId, other);
    }

    /** Returns the Raft group id. Each generation has its own, so peers of different generations cannot communicate. */
    public UUID group() {
        return generation == 0
                ? UUID.fromString(cluster)
                : UUID.nameUUIDFromBytes((cluster + "/" + generation).getBytes(StandardCharsets.UTF_8));
    }

    /** Returns the directory that holds the Raft state of this generation. */
    public Path raftDirectory(Path data) {
        return DataLayout.raft(data, generation);
    }
}
