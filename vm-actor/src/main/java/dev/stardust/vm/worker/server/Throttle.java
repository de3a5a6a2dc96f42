package dev.stardust.vm.worker.server;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.hypervisor.machine.ExtensibleMachine;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * Stops a guest's vCPUs for a moment. Unlike a pause, this writes no record, works during a snapshot or a migration, and
 * ends even if the node dies.
 */
final class Throttle {
    /** Other operations on the machine wait this long. */
    private static final long STOP_NS = TimeUnit.MILLISECONDS.toNanos(150);

    private Throttle() {}

    static CompletionStage<JsonNode> perform(HostedMachine vm) {
        ExtensibleMachine machine = vm.machineAs(ExtensibleMachine.class);
        CompletableFuture<JsonNode> stopped = new CompletableFuture<>();
        Background.shared().run("throttle", () -> {
            try {
                machine.whilePaused(() -> {
                    stopped.complete(WorkerCodec.emptyBody());
                    long untilNs = System.nanoTime() + STOP_NS;
                    while (machine.statusNow().phase() == MachineStatus.Phase.RUNNING
                            && System.nanoTime() - untilNs < 0) {
                        LockSupport.parkNanos(untilNs - System.nanoTime());
                    }
                });
            } catch (RuntimeException e) {
                stopped.completeExceptionally(e);
            }
        });
        return stopped;
    }
}
