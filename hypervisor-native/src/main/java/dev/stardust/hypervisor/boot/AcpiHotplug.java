package dev.stardust.hypervisor.boot;

import java.util.List;
import java.util.SortedMap;

/**
 * The hardware that a machine can gain or lose after it has booted.
 *
 * @param cpus every possible vCPU, by index
 * @param freeSlots the device slots that are empty at boot, by number
 * @param bootRamEnd the guest-physical end of the boot RAM, which is on NUMA node 0
 */
public record AcpiHotplug(List<Cpu> cpus, SortedMap<Integer, AcpiPlatform.VirtioSlot> freeSlots, long bootRamEnd) {
    /** A possible vCPU. */
    public record Cpu(int apicId, int node, boolean present) {}

    boolean hasSeveralNodes() {
        return cpus.stream().anyMatch(cpu -> cpu.node() > 0);
    }
}
