package dev.stardust.vm.machine.driver;

import dev.stardust.vm.machine.PlacedVm;
import dev.stardust.vm.machine.StateRefusedException;
import dev.stardust.vm.spec.driver.DriverProfile;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.concurrent.CompletionStage;

/**
 * One way to run VMs on a node. A driver starts, stops and recovers its machines, and declares its capabilities in its
 * {@link DriverProfile}. Its counterpart in the worker is a {@code MachineFactory}. Thread-safe.
 */
public interface Driver extends AutoCloseable {
    DriverProfile profile();

    /**
     * Returns the VM's machine. After a boot or a restore it is running; for a wake or an incoming migration it waits
     * for its state. The stage fails with a {@link StateRefusedException} if a restore has failed but a boot may work.
     */
    CompletionStage<RemoteMachine> start(PlacedVm vm, StartSource source);

    /** Stops a machine at once, or frees one that has exited. Its disks remain. */
    CompletionStage<Void> stop(RemoteMachine machine);

    /** Takes over the machine of a VM that kept running while the node was down. Blocks. */
    void recover(ResolvedSpec vm) throws IOException;

    /** Cleans up after a VM that is being deleted. Does nothing for the VM of another driver. Blocks. */
    default void remove(String vm) throws IOException {}

    /** Returns a warning for the user of a running VM, or an empty string. */
    default String warning(String vm) {
        return "";
    }

    /** Notes that a VM has saved a cached boot. {@code next} is that VM as if it had resumed from the boot. */
    default void cachedBootSaved(PlacedVm next) {}

    /** May start a spare machine for the next VM like {@code deletedVm}. */
    default void prepareSpare(String deletedVm) {}

    /** Frees the machines that the driver has started ahead of need. */
    default void dropSpares() {}

    /** Frees the driver's own resources. VMs keep running. */
    @Override
    default void close() {}
}
