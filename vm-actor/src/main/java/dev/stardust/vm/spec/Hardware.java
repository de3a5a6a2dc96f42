package dev.stardust.vm.spec;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.hypervisor.machine.MachineLayout;
import dev.stardust.vm.spec.device.DeviceKinds;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The machine that a host built when a VM booted, with the changes since. It travels with the VM's memory through
 * snapshots and migrations, and the next boot replaces it.
 *
 * @param bootCpus the vCPUs at boot
 * @param bootMemoryMib the RAM that cannot be unplugged. If the VM has less memory, the balloon holds the difference
 * @param offlineCpus vCPUs that are present, but do not count because the guest has taken them offline
 * @param folders the number in the virtio-fs tag of each host directory, by mount point
 * @param windowMib the size of the DAX window, or 0 if the guest reads its layers from the disk
 * @param elastic whether the VM booted with a balloon that its host inflates under memory pressure
 */
public record Hardware(
        int bootCpus,
        int bootMemoryMib,
        MachineLayout layout,
        List<Integer> offlineCpus,
        Map<String, Integer> folders,
        @JsonInclude(JsonInclude.Include.NON_DEFAULT) int windowMib,
        @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean elastic) {
    private static final int KERNEL_MIB = 80;

    public Hardware {
        offlineCpus = offlineCpus.stream().sorted().toList();
        folders = Collections.unmodifiableMap(new TreeMap<>(folders));
    }

    /** Describes a machine without a DAX window. */
    public Hardware(
            int bootCpus,
            int bootMemoryMib,
            MachineLayout layout,
            List<Integer> offlineCpus,
            Map<String, Integer> folders) {
        this(bootCpus, bootMemoryMib, layout, offlineCpus, folders, 0, false);
    }

    public Hardware withWindowMib(int mib) {
        return new Hardware(bootCpus, bootMemoryMib, layout, offlineCpus, folders, mib, elastic);
    }

    /** Linux needs 1/64 of a window for page structures. They may take an eighth of the RAM that the kernel leaves. */
    public long maxWindowMib() {
        return 8L * Math.max(0, bootMemoryMib - KERNEL_MIB);
    }

    public Hardware withLayout(MachineLayout other) {
        return new Hardware(bootCpus, bootMemoryMib, other, offlineCpus, folders, windowMib, elastic);
    }

    public Hardware withOfflineCpus(List<Integer> cpus) {
        return new Hardware(bootCpus, bootMemoryMib, layout, cpus, folders, windowMib, elastic);
    }

    public Hardware withDirectories(Map<String, Integer> numbers) {
        return new Hardware(bootCpus, bootMemoryMib, layout, offlineCpus, numbers, windowMib, elastic);
    }

    public Hardware withElasticBalloon() {
        return new Hardware(
                bootCpus, bootMemoryMib, layout.withDevice(DeviceKinds.BALLOON), offlineCpus, folders, windowMib, true);
    }
}
