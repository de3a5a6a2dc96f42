package dev.stardust.vm.snapshot;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.OverlayFiles;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.VmMirrors;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.DiskOps;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Freezes the disks of a VM for a snapshot, and afterwards rebases them onto the new chunks or thaws them. Layers are
 * numbered as in {@link DiskLayers}; 0 means that a disk was not frozen.
 */
final class FrozenDisks {
    private static final Logger LOG = LoggerFactory.getLogger(FrozenDisks.class);

    /** A stopped machine releases its disks after a short delay. */
    private static final RetryPolicy RELEASE_WAIT = RetryPolicy.POLL.withinSeconds(10);

    private final HostDisks disks;

    private final ChunkNode chunks;
    private final Executor blocking;

    FrozenDisks(HostDisks disks, ChunkNode chunks, Executor blocking) {
        this.disks = disks;

        this.chunks = chunks;
        this.blocking = blocking;
    }

    /** Asks the worker to create the next layers before the pause. If this fails, it creates them during the pause. */
    static CompletionStage<?> prepare(RemoteMachine machine, ResolvedSpec vm) {
        return machine.requestLong(DiskOps.PREPARE, Map.of(DiskOps.NO_VOLUMES, omitsVolumes(vm)))
                .exceptionally(failure -> null);
    }

    /** The spec of an image boot omits the volumes that its machine has. */
    static boolean omitsVolumes(ResolvedSpec vm) {
        return vm.extras().volumes().isEmpty();
    }

    /** Flushes the frozen layers so that they can be read. A machine that has exited needs no flush. */
    static CompletionStage<?> flush(RemoteMachine machine) {
        return machine.requestLong(DiskOps.FLUSH, Map.of()).exceptionally(failure -> {
            if (Causes.of(failure) instanceof WorkerException e && e.code() == WorkerException.Code.NO_SUCH_VM) {
                return null;
            }
            throw new CompletionException(failure);
        });
    }

    /** Freezes the disks and volumes of a stopped VM. Returns the new layer of each, or 0 if it is unchanged. */
    int[] freeze(ResolvedSpec vm) throws IOException {
        VmMirrors.Holds holds = disks.volumes().holdMirrors(vm);
        try (holds) {
            return freezeHeld(vm);
        }
    }

    private int[] freezeHeld(ResolvedSpec vm) throws IOException {
        int own = vm.disks().size();
        int[] layers = new int[own + vm.extras().volumes().size()];
        for (int i = 0; i < layers.length; i++) {
            boolean unchanged = i < own
                    ? vm.disks().get(i).readOnly()
                    : isUnchanged(vm.extras().volumes().get(i - own));
            layers[i] = unchanged ? 0 : freeze(vm, i);
        }
        return layers;
    }

    /** A host creates a volume when a VM first starts with it, which a scheduled job may not have done yet. */
    private boolean isUnchanged(VolumeMount volume) {
        return volume.readOnly() || Files.notExists(disks.volumes().directory(volume.name()));
    }

    private int freeze(ResolvedSpec vm, int disk) throws IOException {
        DiskLayers layers = disks.layers(vm, disk, 0);
        if (!Files.exists(layers.delta())) {
            return 0;
        }

        return RELEASE_WAIT.call(IOException.class::isInstance, () -> {
            try (MachineDisk all =
                    MachineDisk.open(layers, MachineDisk.BaseLayer.of(chunks.tier()), MachineDisk.Use.WRITE)) {
                return all.freeze();
            }
        });
    }

    /** Creates a directory with links to the frozen files of each disk. */
    void link(ResolvedSpec vm, int[] layers, Path directory) throws IOException {
        Files.createDirectories(directory);
        for (int i = 0; i < layers.length; i++) {
            if (layers[i] > 0) {
                link(vm, i, layers[i], directory);
            }
        }
    }

    private void link(ResolvedSpec vm, int disk, int layer, Path directory) throws IOException {
        DiskLayers frozen = disks.layers(vm, disk, layer).below(layer);
        Optional<OverlayFiles> overlay = OverlayFiles.active(frozen);
        if (overlay.isPresent()) {
            OverlayFiles linked =
                    new OverlayFiles(HostDisks.layers(directory, disk).delta(), frozen.ground(), 1);
            SharedMaps.hold(linked.extents(), overlay.get().extents());
            Files.createFile(linked.marker());
        }
        DiskLayers linked = HostDisks.layers(directory, disk);
        for (int n = 0; n <= frozen.top(); n++) {
            if (Files.exists(frozen.extents(n))) {
                SharedMaps.hold(linked.extents(n), frozen.extents(n));
            }
            if (Files.exists(frozen.delta(n))) {
                Files.createLink(linked.delta(n), frozen.delta(n).toRealPath());
            }
        }
    }

    /** Replaces the frozen layers with the new chunks. If this fails, the disk still works but uses more space. */
    CompletionStage<?> rebase(ResolvedSpec vm, RemoteMachine machine, int[] layers, List<ChunkId> roots) {
        return each(vm.name(), layers, disk -> CompletableFuture.runAsync(
                        () -> {
                            try {
                                disks.rebaseLayer(vm, disk, layers[disk], roots.get(disk));
                            } catch (IOException e) {
                                throw new UncheckedIOException(e);
                            }
                        },
                        blocking)
                .thenCompose(made -> machine.requestLong(DiskOps.REBASE, new DiskOps.Layer(disk, layers[disk]))));
    }

    /** Like {@link #rebase}, for one disk that was frozen without a machine. Blocks. */
    void rebaseStopped(ResolvedSpec vm, int disk, int layer, ChunkId root) {
        try {
            disks.rebaseLayer(vm, disk, layer, root);
        } catch (IOException e) {
            reportUnmerged(vm.name(), disk, e);
        }
    }

    /** Undoes the freeze after a failed snapshot. */
    static CompletionStage<?> thaw(String vm, RemoteMachine machine, int[] layers) {
        return each(vm, layers, disk -> machine.requestLong(DiskOps.THAW, new DiskOps.Layer(disk, layers[disk])));
    }

    @FunctionalInterface
    private interface Step {
        CompletionStage<?> of(int disk);
    }

    private static CompletionStage<?> each(String vm, int[] layers, Step step) {
        CompletionStage<?> done = CompletableFuture.completedStage(null);
        for (int i = 0; i < layers.length; i++) {
            int disk = i;
            if (layers[disk] > 0) {
                done = done.thenCompose(before -> step.of(disk)).handle((all, failure) -> {
                    if (failure != null) {
                        reportUnmerged(vm, disk, failure);
                    }
                    return null;
                });
            }
        }
        return done;
    }

    private static void reportUnmerged(String vm, int disk, Throwable failure) {
        if (!isGone(Causes.of(failure))) {
            LOG.warn(
                    "cannot merge the snapshot layer of disk {} of VM {}; the disk works but uses more space: {}",
                    disk,
                    vm,
                    Causes.text(failure));
        }
    }

    /** Returns whether the VM was removed in the meantime, which is common for VMs that run one short command. */
    private static boolean isGone(Throwable cause) {
        return cause instanceof NoSuchFileException
                || cause.getCause() instanceof NoSuchFileException
                || (cause instanceof WorkerException e && e.code() == WorkerException.Code.NO_SUCH_VM);
    }
}
