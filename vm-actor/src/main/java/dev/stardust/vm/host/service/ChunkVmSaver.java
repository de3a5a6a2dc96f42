package dev.stardust.vm.host.service;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.memory.persistent.PersistentMemories;
import dev.stardust.vm.snapshot.PauseHooks;
import dev.stardust.vm.snapshot.Snapshot;
import dev.stardust.vm.snapshot.SnapshotHost;
import dev.stardust.vm.snapshot.Snapshotter;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.BaseEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.VmMirrors;
import dev.stardust.vm.storage.VolumeContents;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;

/**
 * Snapshotter that saves VMs and volumes to the cluster's chunk store. {@link Snapshotter} and {@link VolumeContents}
 * do the work.
 */
public final class ChunkVmSaver implements VmSaver {
    private final Snapshotter snapshotter;
    private final VolumeContents volumes;
    private final BlockingTasks blocking;
    private final HostServices services;

    /**
     * Creates a snapshotter.
     *
     * @param data the node's data directory
     * @param blocking executor for file I/O
     */
    public ChunkVmSaver(Path data, ChunkNode chunks, LocalVmHost host, SerialLogs logs, Executor blocking) {
        this.snapshotter = new Snapshotter(data, chunks, new Host(host, logs), host.services().disks, blocking);
        this.volumes = new VolumeContents(host.services().disks.volumes(), chunks, () -> host.services().replicas);
        this.blocking = host.blocking();
        this.services = host.services();
    }

    private record Host(LocalVmHost host, SerialLogs logs) implements SnapshotHost {
        @Override
        public ResolvedSpec assigned(ResolvedSpec vm) {
            return host.made(vm);
        }

        @Override
        public CompletionStage<Void> memoryComplete(ResolvedSpec vm) {
            return host.services().memories.awaitComplete(vm, host.directory(vm.name()));
        }

        @Override
        public Path serialLog(String vm) {
            return logs.file(vm);
        }

        @Override
        public Optional<PersistentMemories> persistentMemories() {
            return host.services().persistent;
        }
    }

    @Override
    public CompletionStage<Saved> save(VmRecord vm, RemoteMachine machine, Moment moment, SnapshotOptions how) {
        if (!HostSystem.IS_LINUX && how.savesState()) {
            return CompletableFuture.completedStage(Saved.failed(HostSystem.needsLinux("saving a VM's memory")
                    + ". Save only its disks with 'snapshot create --type disk' or 'pack --disk-only',"
                    + " or stop the VM first"));
        }
        PauseHooks hooks = new PauseHooks(moment.line(), moment.ready(), moment.last(), moment.goesOn(), moment.safe());
        return snapshotter
                .save(vm.spec(), machine, hooks, how)
                .thenApply(snapshot -> saved(how.disksAlone() ? null : BaseEntry.of(snapshot.spec()), snapshot));
    }

    @Override
    public CompletionStage<Saved> saveDisks(VmRecord vm, SnapshotOptions how) {
        Optional<VmMirrors> mirrors =
                services.mirrors().map(all -> new VmMirrors(all, vm.spec())).filter(VmMirrors::isAwayFromHome);
        // The snapshot must begin on the caller's thread, so a disk that is still on its way is refused.
        if (mirrors.isPresent()) {
            return CompletableFuture.completedStage(Saved.failed(
                    "its replicated disks are still being copied to this host: try again when 'stardust explain "
                            + vm.name() + "' and 'stardust volume ls' show them as healthy"));
        }
        return snapshotter.saveDisks(vm.spec(), how).thenApply(snapshot -> saved(null, snapshot));
    }

    private static Saved saved(BaseEntry entry, Snapshot snapshot) {
        return new Saved(
                entry, snapshot.spec(), snapshot.storedBytes(), snapshot.pausedUs(), "", snapshot.copiedBytes());
    }

    @Override
    public boolean isBusy(String vm) {
        return snapshotter.isBusy(vm);
    }

    @Override
    public CompletionStage<Void> goesOn(String vm) {
        return snapshotter.captured(vm);
    }

    @Override
    public CompletionStage<Void> finished(String vm) {
        return snapshotter.finished(vm);
    }

    @Override
    public CompletionStage<String> atVolume(VolumeRequest order, boolean read) {
        return blocking.get(() -> {
            VolumeMount volume = new VolumeMount(order.volume(), "", read, order.sizeMib()).now(order.content());
            return switch (order.verb()) {
                case MAKE -> volumes.create(volume);
                case REPLACE -> volumes.replace(volume);
                case KEEP, GROW -> volumes.snapshot(volume);
                case EXTEND -> volumes.extend(volume);
                case MAKE_LOCAL -> volumes.makeLocal(volume);
            };
        });
    }
}
