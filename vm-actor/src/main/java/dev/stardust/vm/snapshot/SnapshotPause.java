package dev.stardust.vm.snapshot;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.disk.BaseExport;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.WorkerCodec;
import dev.stardust.vm.worker.WorkerException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * Pauses a guest for a snapshot, while its worker saves the device state, writes out the remaining memory and freezes
 * the disks.
 */
final class SnapshotPause {
    private SnapshotPause() {}

    /**
     * @param segments the chunk segments, for a worker of the first version, which copies disks instead of freezing
     *     them
     * @param resumesGuest whether {@link BaseExport#MOMENT} would resume this machine if it is paused, which it does not do
     *     to a container
     */
    static CompletionStage<BaseExport.Taken> take(
            RemoteMachine machine,
            Path folder,
            Path segments,
            Keeping options,
            boolean freezesDisks,
            boolean resumesGuest,
            Duration limit) {
        Map<String, Object> args = Map.of(
                "folder",
                folder.toString(),
                "segments",
                segments.toString(),
                BaseExport.DISKS_ALONE,
                options.disksAlone(),
                BaseExport.NO_DISKS,
                !freezesDisks,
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
                .thenApply(taken -> WorkerCodec.fromTree(taken, BaseExport.Taken.class))
                .exceptionallyCompose(failure ->
                        Causes.of(failure) instanceof WorkerException e && e.code() == WorkerException.Code.UNKNOWN_OP
                                ? stepByStep(machine, args, limit)
                                : CompletableFuture.failedStage(failure));
    }

    /** Sends pause, save and resume as separate requests, for an older worker. */
    private static CompletionStage<BaseExport.Taken> stepByStep(
            RemoteMachine machine, Map<String, Object> args, Duration limit) {
        long beganNs = System.nanoTime();
        CompletionStage<MachineState> state = machine.pause().thenCompose(paused -> machine.saveState());
        CompletionStage<JsonNode> written = state.thenCompose(saved -> machine.request(BaseExport.OP, args, limit));
        return written.exceptionally(failure -> null)
                .thenCompose(over -> machine.resume())
                .thenCompose(runs -> written.thenCombine(
                        state,
                        (reply, saved) -> new BaseExport.Taken(
                                WorkerCodec.fromTree(reply, BaseExport.Reply.class)
                                        .layers(),
                                saved.bytes(),
                                TimeUnit.NANOSECONDS.toMicros(System.nanoTime() - beganNs))));
    }
}
