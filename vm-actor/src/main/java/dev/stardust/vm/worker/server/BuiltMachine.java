package dev.stardust.vm.worker.server;

import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.virtio.blk.BlockBackend;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * A machine and its disks, as created by a {@link MachineFactory}.
 *
 * @param restore loads a saved state into a machine that was created without a kernel
 * @param disks the machine's disks in order; the machine closes the attached ones when it is destroyed
 * @param changer changes its hardware; null if the machine has no hotplug
 */
record BuiltMachine(
        Machine machine,
        Function<MachineState, CompletionStage<Void>> restore,
        List<BlockBackend> disks,
        HardwareChanger<?> changer) {
    BuiltMachine {
        disks = List.copyOf(disks);
    }

    BuiltMachine(Machine machine, Function<MachineState, CompletionStage<Void>> restore, List<BlockBackend> disks) {
        this(machine, restore, disks, null);
    }

    /** Wraps a machine that this process controls. */
    static BuiltMachine of(LocalMachine machine, List<BlockBackend> disks, HardwareChanger<?> changer) {
        return new BuiltMachine(
                machine, state -> CompletableFuture.runAsync(() -> machine.restoreState(state)), disks, changer);
    }
}
