package dev.stardust.vm.storage;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.storage.mirror.HostMirrors;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** Creates, replaces, enlarges and snapshots the content of volumes that no VM writes to. Methods block. */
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

    /** Enlarges a volume in place, if it is a mirror or has no copies. Returns the content of {@code volume}. */
    public String extend(VolumeMount volume) throws IOException {
        VolumeHolds.Hold hold = volumes.hold(volume.name());
        try (hold;
                HostMirrors.Hold mirror = volumes.holdMirror(volume.name())) {
            boolean mirrored = volumes.hasMirror(volume.name()) && mirror.acquire();
            if (mirrored
                    || replicator
                            .get()
                            .filter(replicas -> replicas.has(volume.name()))
                            .isEmpty()) {
                volumes.lock(volume).close(); // Creates a missing volume.
                volumes.growth().extendUnused(volume.name(), (long) volume.sizeMib() << 20);
                return volume.content();
            }
        }
        return snapshot(volume);
    }

    /** Brings a volume's data to this host, and then deletes its other copies. Returns the content of {@code volume}. */
    public String makeLocal(VolumeMount volume) throws IOException {
        try (HostMirrors.Hold mirror = volumes.holdMirror(volume.name())) {
            if (!mirror.acquire()) {
                replicator.get().ifPresent(replicas -> replicas.restoreIfStale(volume.name()));
            }
            mirror.forget(null);
        }
        return volume.content();
    }

    private String rewrite(VolumeMount volume, boolean keepsContent) throws IOException {
        VolumeHolds.Hold hold = volumes.hold(volume.name());
        try (hold;
                HostMirrors.Hold mirror = volumes.holdMirror(volume.name())) {
            // Content that is replaced need not be readable.
            boolean mirrored = volumes.hasMirror(volume.name()) && (!keepsContent || mirror.acquire());
            if (keepsContent && !mirrored) {
                replicator.get().ifPresent(replicas -> replicas.restoreIfStale(volume.name()));
            }
            // A VM may have begun to start before the request arrived.
            NativeFile lock = volumes.lock(volume);
            try (lock) {
                return rewriteLocked(volume, keepsContent, mirrored ? mirror : null);
            }
        }
    }

    /** @param mirror null if the volume has none */
    private String rewriteLocked(VolumeMount volume, boolean keepsContent, HostMirrors.Hold mirror) throws IOException {
        String name = volume.name();
        ChunkTier ring = chunks.tier();
        VolumeMount wanted = volume;
        if (keepsContent) {
            try (HostTasks.Task task = volumes.tasks().open(List.of(HostTasks.Subject.ofVolume(name)))) {
                task.progress().expect(LayerSealer.dataBytes(volumes.directory(name)));
                wanted = volume.now(sealer.seal(volumes.layers(name), new CountingSink(ring, task.progress()))
                        .hex());
            }
            ring.sync();
        }
        if (volume.readOnly()) {
            return wanted.content();
        }
        // Also after a plain snapshot: rebased onto its chunks, the volume's data is stored only once.
        if (mirror != null && keepsContent && !grows(volume)) {
            volumes.rebaseCopy(wanted, ring);
            return wanted.content();
        }
        if (mirror != null) {
            mirror.forget(wanted.content()); // The chunks protect the new content until it has new standbys.
        }
        volumes.fill(wanted, true, ring);
        ChunkId now = ExtentMap.open(volumes.layers(name).extents()).manifest();
        replicator.get().ifPresent(replicas -> replicas.rebase(name, hexOrNull(now))
                .toCompletableFuture()
                .join());
        return wanted.content();
    }

    private boolean grows(VolumeMount volume) throws IOException {
        return ExtentMap.open(volumes.layers(volume.name()).extents()).sizeBytes() < (long) volume.sizeMib() << 20;
    }

    /** A volume that was created empty has no manifest. */
    private static String hexOrNull(ChunkId root) {
        return root.isZero() ? null : root.hex();
    }
}
