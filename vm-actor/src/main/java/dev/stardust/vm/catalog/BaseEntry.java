package dev.stardust.vm.catalog;

import dev.stardust.vm.spec.Boot;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Workload;
import java.util.List;

/**
 * The value of the registry key {@code bases/NAME}: a VM's memory, devices and disks, kept at one moment. Never changed
 * once it is made: clones rest on it.
 *
 * @param memory id of the root chunk of the manifest of its RAM, hex
 * @param state id of the chunk that holds vCPU and device state, hex; of QEMU, of the root chunk of its manifest
 * @param memoryMib its RAM
 * @param cpus its vCPUs
 * @param disks its disks in order
 * @param hypervisor what its state is of
 * @param linux the Linux that it started from, or null
 * @param workload what runs in its guest, or null
 * @param boot what else it starts when it is started anew; null of an older version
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
        Boot boot) {
    public BaseEntry {
        disks = List.copyOf(disks);
        // What an older version saved.
        hypervisor = hypervisor == null ? Hypervisor.KVM : hypervisor;
        boot = boot == null ? Boot.TEST_GUEST : boot;
    }

    /** One that starts its Linux, or the built-in test guest, when it is started anew. */
    public BaseEntry(
            String memory,
            String state,
            int memoryMib,
            Cpus cpus,
            List<ResolvedSpec.Disk> disks,
            Hypervisor hypervisor,
            ImageLinux linux,
            Workload workload) {
        this(memory, state, memoryMib, cpus, disks, hypervisor, linux, workload, null);
    }

    /** What is kept of a VM that was saved. */
    public static BaseEntry of(ResolvedSpec saved) {
        return new BaseEntry(
                saved.memory(),
                saved.state(),
                saved.memoryMib(),
                saved.cpus(),
                saved.disksOfCopy(),
                saved.hypervisor(),
                saved.linux(),
                saved.workload(),
                saved.boot());
    }
}
