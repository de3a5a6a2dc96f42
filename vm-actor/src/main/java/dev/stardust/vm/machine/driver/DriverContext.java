package dev.stardust.vm.machine.driver;

import dev.stardust.chunk.ring.AsyncPermits;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.vm.machine.BootCache;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.machine.HypervisorChoice;
import dev.stardust.vm.machine.MachineRequests;
import dev.stardust.vm.machine.PlacedVm;
import dev.stardust.vm.machine.SavedMemories;
import dev.stardust.vm.memory.Admission;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.protocol.CreateMachine;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * The services of a node that its drivers share.
 *
 * @param data the node's data directory
 * @param starts limits the concurrent starts of all drivers
 * @param admission delays starts while the host is short of memory
 */
public record DriverContext(
        Path data,
        MachineRequests requests,
        SavedMemories memories,
        HostDisks disks,
        HypervisorChoice hypervisors,
        BootCache bootCache,
        Workers workers,
        BlockingTasks blocking,
        AsyncPermits starts,
        Admission admission) {
    /** Runs a start once it is its turn and the host has memory. */
    public CompletionStage<RemoteMachine> admit(Supplier<CompletionStage<RemoteMachine>> start) {
        return starts.run(() -> admission.await(0).thenCompose(admitted -> start.get()));
    }

    /** Creates a machine in a worker, and runs it. */
    public CompletionStage<RemoteMachine> startInWorker(PlacedVm vm, CreateMachine create) {
        return workers.start(
                create,
                MachineRequests.needsOwnWorker(create, vm.spec()),
                vm.workerGroup(),
                vm.permit().get());
    }

    /** Creates a machine in a worker, but does not run it. */
    CompletionStage<RemoteMachine> createInWorker(PlacedVm vm, CreateMachine create) {
        return workers.create(
                create,
                MachineRequests.needsOwnWorker(create, vm.spec()),
                vm.workerGroup(),
                vm.permit().get());
    }

    /** Returns the machine once a step of its start has succeeded. Destroys the machine if the step fails. */
    public static CompletionStage<RemoteMachine> destroyOnFailure(RemoteMachine machine, CompletionStage<?> step) {
        return step.thenApply(done -> machine).exceptionallyCompose(failure -> machine.destroy()
                .thenCompose(gone -> CompletableFuture.failedFuture(failure)));
    }
}
