package dev.stardust.vm.spec;

import dev.stardust.hypervisor.machine.MachineLayout;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The machine that a host built when a VM booted, with the changes since. It travels with the VM's memory through
 * snapshots and migrations, and the next boot replaces it.
 *
 * <p>Internal: not part of the supported API.
 *
 * @param bootCpus the vCPUs at boot
 * @param bootMemoryMib the RAM that cannot be unplugged. If the VM has less memory, the balloon holds the difference
 * @param offlineCpus vCPUs that are present, but do not count because the guest has taken them offline
 * @param folders the number in the virtio-fs tag of each host directory, by mount point
 */
public record Hardware(
        int bootCpus,
        int bootMemoryMib,
        MachineLayout layout,
        List<Integer> offlineCpus,
        Map<String, Integer> folders) {
    public Hardware {
        offlineCpus = offlineCpus.stream().sorted().toList();
        folders = Collections.unmodifiableMap(new TreeMap<>(folders));
    }

    public Hardware withLayout(MachineLayout other) {
        return new Hardware(bootCpus, bootMemoryMib, other, offlineCpus, folders);
    }

    public Hardware withOfflineCpus(List<Integer> cpus) {
        return new Hardware(bootCpus, bootMemoryMib, layout, cpus, folders);
    }

    public Hardware withFolders(Map<String, Integer> numbers) {
        return new Hardware(bootCpus, bootMemoryMib, layout, offlineCpus, numbers);
    }
}
