package dev.stardust.vm.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.vm.spec.VolumeMount;
import java.io.IOException;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Creates, replaces, enlarges and snapshots the content of volumes that no VM writes to. Methods block.
 *
 * <p>Internal: not part of the supported API.
 */
public final class VolumeContents {
    private final HostVolumes volumes;
    private final ChunkNode chunks;
    private final LayerSealer sealer;
    private final Supplier<Optional<VolumeReplicator>> replicator;

    /** Creates the service. {@code replicator} supplies the host's replicator, once it has one. */
    public VolumeContents(HostVolumes volumes, ChunkNode chunks, Supplier<Optional<VolumeReplicator>> replicator) {
        this.volumes = volumes;
        this.chunks = chunks;
        this.sealer = new LayerSealer(chunks);
        this.replicator = replicator;
    }

    /** Creates a volume with the content and size of {@code volume}, and returns that content. Fails if it exists. */
    public String create(VolumeMount volume) throws IOException {
        volumes.fill(volume, false, chunks.tier());
        return volume.content();
    }

    /** Gives a volume the content and size of {@code volume}, and returns that content. */
    public String replace(VolumeMount volume) throws IOException {
        return rewrite(volume, false);
    }

    /**
     * Stores a volume's current content as chunks and returns its manifest. Unless {@code volume} is read-only because
     * VMs are reading it, the volume is also rebased onto those chunks and enlarged to the size of {@code volume}.
     */
    public String snapshot(VolumeMount volume) throws IOException {
        return rewrite(volume, true);
    }

    private String rewrite(VolumeMount volume, boolean keepsContent) throws IOException {
        VolumeHolds.Hold hold = volumes.hold(volume.name());
        try (hold) {
            return rewriteHeld(volume, keepsContent);
        }
    }

    private String rewriteHeld(VolumeMount volume, boolean keepsContent) throws IOException {
        String name = volume.name();
        ChunkTier ring = chunks.tier();
        replicator.get().ifPresent(replicas -> replicas.restoreIfStale(name));
        // A VM may have begun to start before the request arrived.
        NativeFile lock = volumes.lock(volume);
        try (lock) {
            VolumeMount wanted = volume;
            if (keepsContent) {
                wanted = volume.now(sealer.seal(volumes.layers(name), ring).hex());
                ring.sync();
            }
            if (!volume.readOnly()) {
                // Also after a plain snapshot: rebased onto its chunks, the volume's data is stored only once.
                volumes.fill(wanted, true, ring);
                ChunkId now = ExtentMap.open(volumes.layers(name).extents()).manifest();
                replicator.get().ifPresent(replicas -> replicas.rebase(name, hexOrNull(now))
                        .toCompletableFuture()
                        .join());
            }
            return wanted.content();
        }
    }

    /** A volume that was created empty has no manifest. */
    private static String hexOrNull(ChunkId root) {
        return root.isZero() ? null : root.hex();
    }
}
