package dev.stardust.vm.snapshot;

import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.protocol.DiskOps;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Pauses a guest for a snapshot, while its worker saves the device state, writes out the remaining memory and freezes
 * the disks.
 */
final class SnapshotPause {
    private SnapshotPause() {}

    /**
     *
     * @param resumesGuest whether {@link BaseExport#MOMENT} would resume this machine if it is paused, which it does not do
     *     to a container
     */
    static CompletionStage<BaseExport.Taken> take(
            RemoteMachine machine,
            Path directory,
            SnapshotOptions options,
            boolean freezesDisks,
            boolean omitsVolumes,
            boolean resumesGuest,
            Duration limit) {
        Map<String, Object> args = Map.of(
                "folder",
                directory.toString(),
                BaseExport.DISKS_ALONE,
                options.disksAlone(),
                BaseExport.NO_DISKS,
                !freezesDisks,
                DiskOps.NO_VOLUMES,
                omitsVolumes,
                BaseExport.NO_STATE,
                !options.savesState(),
                BaseExport.HELD,
                options.barrier() != null);
        if (options.needsGuest() || !resumesGuest) {
            return ofRunning(machine, args, limit);
        }
        return isPaused(machine)
                .thenCompose(paused -> paused ? ofPaused(machine, args, limit) : ofRunning(machine, args, limit));
    }

    private static CompletionStage<Boolean> isPaused(RemoteMachine machine) {
        return machine.status().thenApply(status -> status.phase() == Phase.PAUSED);
    }

    /**
     * Freezes the disks, and leaves the guest paused. A guest that was unpaused meanwhile cannot be paused again during a
     * snapshot, so it is still running afterwards.
     */
    private static CompletionStage<BaseExport.Taken> ofPaused(
            RemoteMachine machine, Map<String, Object> args, Duration limit) {
        return machine.request(BaseExport.OP, args, limit)
                .thenApply(reply ->
                        WorkerCodec.fromTree(reply, BaseExport.Reply.class).layers())
                .thenCompose(layers -> isPaused(machine)
                        .thenCompose(paused -> paused
                                ? CompletableFuture.completedStage(new BaseExport.Taken(layers, new byte[0], 0))
                                : FrozenDisks.thaw(machine.name(), machine, layers)
                                        .thenCompose(thawed -> ofRunning(machine, args, limit))));
    }

    private static CompletionStage<BaseExport.Taken> ofRunning(
            RemoteMachine machine, Map<String, Object> args, Duration limit) {
        return machine.request(BaseExport.MOMENT, args, limit)
                .thenApply(taken -> WorkerCodec.fromTree(taken, BaseExport.Taken.class));
    }
}
