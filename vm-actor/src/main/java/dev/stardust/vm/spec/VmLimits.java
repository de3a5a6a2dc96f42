package dev.stardust.vm.spec;

import dev.stardust.hypervisor.memory.MemoryLayout;

/** The limits on a VM's size and devices, which hold at its creation and for later changes. */
public final class VmLimits {
    public static final int MAX_CPUS = VmFields.MOST_CPUS;
    public static final int MAX_SOCKETS = 4;
    public static final int MAX_DISKS = 8;
    public static final int MAX_NETWORKS = 4;

    /** The ports in one list of published ports. */
    public static final int MAX_PORTS = 16;

    /** The limit for volumes and host directories together. */
    public static final int MAX_MOUNTS = 16;

    private VmLimits() {}

    /** Returns the least memory with which a VM can boot. */
    public static int minMemoryMib(MachineOptions extras) {
        return extras.persistentMemory() == null
                ? VmFields.LEAST_MEMORY_MIB
                : PersistentMemoryFields.neededMib(extras.persistentMemory().maxMib());
    }

    /** Reads {@code maxCpus}, {@code maxMemory} and {@code sockets}. Errors are recorded in the reader. */
    static Shape readShape(FieldReader in, int cpus, int memoryMib) {
        int sockets = in.wholeNumber("sockets", 1, 1, MAX_SOCKETS);
        int maxCpus = in.wholeNumber("maxCpus", 0, cpus, MAX_CPUS);
        int maxMemoryMib = in.memoryMib("maxMemory", 0, memoryMib, MemoryLayout.MOST_MIB);
        if (maxCpus % sockets != 0) {
            in.error("maxCpus", "expected a multiple of the " + sockets + " sockets, got " + maxCpus);
        }
        if (cpus > MAX_CPUS / sockets * sockets) {
            in.error("cpus", sockets + " sockets hold at most " + MAX_CPUS / sockets * sockets + " vCPUs, got " + cpus);
        }
        Shape shape = Shape.builder()
                .maxCpus(maxCpus)
                .maxMemoryMib(maxMemoryMib)
                .sockets(sockets)
                .build();
        if (in.has("base")) {
            shape.differences(Shape.DEFAULT)
                    .forEach(
                            field -> in.error(
                                    field,
                                    "a VM that starts from a base, snapshot or bundle keeps the limits that it was saved with: omit this setting"));
        }
        return shape;
    }
}
