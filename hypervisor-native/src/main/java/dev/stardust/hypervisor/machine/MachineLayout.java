package dev.stardust.hypervisor.machine;

import dev.stardust.hypervisor.memory.MemoryLayout;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.agrona.BitUtil;

/**
 * The parts of a machine that can change while it runs, and their limits. A saved state loads only into a machine that
 * was created with the layout at the time of the save.
 *
 * @param maxCpus the number of possible vCPUs, a multiple of the sockets
 * @param cpus the indexes of the present vCPUs, ascending. Each socket has a contiguous range of indexes
 * @param headroomMib the size of each NUMA node's virtio-mem region, a multiple of {@link #REGION_UNIT_MIB}; 0 for none
 * @param addedMib the memory that is requested from each node's region. Each socket is one node, and the boot RAM is on
 *     node 0
 * @param slots the slot of each hotpluggable device: a disk by its serial number, any other device by its name. The
 *     virtio-mem device of a node is present only if it is listed, as {@link #memoryDevice}. Other devices that are not
 *     listed are fixed
 */
public record MachineLayout(
        int maxCpus, List<Integer> cpus, int headroomMib, List<Integer> addedMib, Map<String, Integer> slots) {
    /** The number of slots for hotpluggable devices. */
    public static final int SLOTS = 30;

    /** The size of a memory block in Linux. */
    public static final int REGION_UNIT_MIB = 128;

    /** The granularity of {@link #addedMib}. */
    public static final int MEMORY_UNIT_MIB = 2;

    private static final long GIB = 1L << 30;

    public MachineLayout {
        cpus = cpus.stream().sorted().distinct().toList();
        addedMib = List.copyOf(addedMib);
        slots = Collections.unmodifiableMap(new TreeMap<>(slots));
        boolean valid = !addedMib.isEmpty()
                && maxCpus % addedMib.size() == 0
                && !cpus.isEmpty()
                && cpus.get(0) == 0
                && cpus.get(cpus.size() - 1) < maxCpus
                && headroomMib % REGION_UNIT_MIB == 0
                && (long) headroomMib * addedMib.size() <= MemoryLayout.MOST_MIB
                && addedMib.stream().allMatch(mib -> mib >= 0 && mib <= headroomMib && mib % MEMORY_UNIT_MIB == 0)
                && slots.values().stream()
                                .filter(slot -> slot >= 0 && slot < SLOTS)
                                .distinct()
                                .count()
                        == slots.size();
        if (!valid) {
            throw new IllegalArgumentException("invalid machine layout: vCPUs " + cpus + " of " + maxCpus
                    + ", added memory " + addedMib + " of " + headroomMib + " MiB, slots " + slots);
        }
    }

    /** Returns the name of a NUMA node's virtio-mem device. */
    public static String memoryDevice(int node) {
        return "virtio-mem " + node;
    }

    /** Returns the number of sockets, which is also the number of NUMA nodes. */
    public int sockets() {
        return addedMib.size();
    }

    /** Returns the memory that is requested from all regions. */
    public long addedBytes() {
        return addedMib.stream().mapToLong(mib -> (long) mib << 20).sum();
    }

    public int coresPerSocket() {
        return maxCpus / sockets();
    }

    /** Returns the APIC id of a vCPU. The core number takes a whole number of bits. */
    public int apicId(int cpu) {
        return cpu / coresPerSocket() * BitUtil.findNextPositivePowerOfTwo(coresPerSocket()) + cpu % coresPerSocket();
    }

    /**
     * Returns the size of all virtio-mem regions. They follow the boot RAM in its mapping, its file and its page
     * numbers.
     */
    public int totalHeadroomMib() {
        return headroomMib * sockets();
    }

    /** Returns the guest-physical start of a node's region, or the end of all regions for node {@link #sockets}. */
    public long regionAddress(int bootMemoryMib, int node) {
        return 4 * GIB + BitUtil.align((long) bootMemoryMib << 20, GIB) + ((long) headroomMib << 20) * node;
    }

    public MachineLayout withCpus(List<Integer> present) {
        return new MachineLayout(maxCpus, present, headroomMib, addedMib, slots);
    }

    public MachineLayout withAddedMib(int node, int mib) {
        List<Integer> all = new ArrayList<>(addedMib);
        all.set(node, mib);
        return new MachineLayout(maxCpus, cpus, headroomMib, all, slots);
    }

    /** Returns a copy with the device in the first free slot, unless it has a slot already. */
    public MachineLayout withDevice(String device) {
        Map<String, Integer> all = new TreeMap<>(slots);
        all.computeIfAbsent(device, name -> IntStream.range(0, SLOTS)
                .filter(slot -> !slots.containsValue(slot))
                .findFirst()
                .orElseThrow(() ->
                        new MachineException("all " + SLOTS + " device slots are in use: remove a device first")));
        return new MachineLayout(maxCpus, cpus, headroomMib, addedMib, all);
    }

    public MachineLayout withoutDevice(String device) {
        Map<String, Integer> all = new TreeMap<>(slots);
        all.remove(device);
        return new MachineLayout(maxCpus, cpus, headroomMib, addedMib, all);
    }
}
