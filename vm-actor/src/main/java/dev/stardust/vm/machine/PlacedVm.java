package dev.stardust.vm.machine;

import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.Workers;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * A VM that is to run on this host.
 *
 * @param epoch the epoch of its placement on this host
 * @param permit asks the cluster whether the VM may run here
 * @param fillMemory restores the persistent memory of the new machine; null if the VM has none
 * @param workerGroup only VMs with equal groups share a worker
 */
public record PlacedVm(
        String name,
        long epoch,
        ResolvedSpec spec,
        PermitSource permit,
        Function<RemoteMachine, CompletionStage<?>> fillMemory,
        String workerGroup) {
    /** Describes a VM of the default group, without persistent memory. */
    public PlacedVm(String name, long epoch, ResolvedSpec spec, PermitSource permit) {
        this(name, epoch, spec, permit, null, "");
    }

    /** Supplies a VM's start permit from the current cluster state. */
    @FunctionalInterface
    public interface PermitSource {
        /**
         * Returns the permit to pass to {@link Workers#create}, or null if none is needed. Throws if the VM may not
         * run.
         */
        Supplier<CompletionStage<?>> get();
    }
}
