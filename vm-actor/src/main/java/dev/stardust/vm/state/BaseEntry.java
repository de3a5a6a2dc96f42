package dev.stardust.vm.state;

import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.MachineOptions;
import dev.stardust.vm.spec.Workload;
import java.util.List;

/**
 * A base in the cluster state ({@code bases/NAME}): a template with the memory, device state and disks of a running VM.
 * It is immutable, because clones depend on it.
 *
 * @param memory id of the RAM manifest, hex
 * @param state the reference to the vCPU and device state; see {@link StoredState}
 * @param memoryMib RAM size
 * @param cpus vCPUs
 * @param disks disks in order
 * @param hypervisor the hypervisor that saved the state
 * @param linux the Linux that the VM booted, or null
 * @param workload the guest's command, or null
 * @param boot what a clone without {@code linux} boots on a restart; older versions omit it
 * @param extras the shape and hardware of a VM with hotplug, or null
 */
public record BaseEntry(
        String memory,
        String state,
        int memoryMib,
        Cpus cpus,
        List<ResolvedSpec.Disk> disks,
        Hypervisor hypervisor,
        ImageLinux linux,
        Workload workload,
        Boot boot,
        MachineOptions extras) {
    public BaseEntry {
        disks = List.copyOf(disks);
        // Older versions omit these fields.
        hypervisor = hypervisor == null ? Hypervisor.KVM : hypervisor;
        boot = boot == null ? Boot.TEST_GUEST : boot;
    }

    /** Creates a base from a saved VM. */
    public static BaseEntry of(ResolvedSpec saved) {
        return new BaseEntry(
                saved.memory(),
                saved.state(),
                saved.memoryMib(),
                saved.cpus(),
                SpecRestore.disksOfCopy(saved),
                saved.hypervisor(),
                saved.linux(),
                saved.workload(),
                saved.boot(),
                saved.extras().hardware() == null
                        ? null
                        : MachineOptions.NONE
                                .withShape(saved.extras().shape())
                                .withHardware(saved.extras().hardware()));
    }
}
