package dev.stardust.vm.worker.save;

import dev.stardust.vm.spec.PersistentMemory;

/** The worker operations on a VM's persistent memory. Unless noted, they take no arguments and return a {@link Report}. */
public final class MemoryOps {
    /** Takes {@link Open}, and fills the memory of a machine that has not run. May be repeated if the report has a problem. */
    public static final String OPEN = "memory.open";

    public static final String STATUS = "memory.status";
    public static final String SAVE = "memory.save";

    /** Stops the guest permanently, and saves. */
    public static final String FINISH = "memory.finish";

    /** Takes the {@link Value} of the balloon in bytes. */
    public static final String BALLOON = "memory.balloon";

    /** Takes the {@link Value} of the last sequence number that the cluster has recorded, and replicated if necessary. */
    public static final String CONFIRM = "memory.confirm";

    /** The start of the problem of a failed save. */
    public static final String SAVE_FAILED = "cannot save the persistent memory: ";

    /** The event after each attempt to save, with the field {@code vm}. */
    public static final String SAVED_EVENT = "memory.saved";

    /** The file in the VM's memory directory that {@link Source#COPY} and {@link Source#IMAGE} read. */
    public static final String INPUT = "input";

    /** The file in a snapshot's directory with the length of the snapshot's save, as a big-endian u64. */
    public static final String EXPORT = "persistent-length";

    /** Where the initial content comes from. */
    public enum Source {
        /** The VM's own save file. */
        LOCAL,
        /** A save file with another key. */
        COPY,
        /** An empty file system. */
        IMAGE,
        MIGRATION
    }

    /**
     * The arguments of {@link #OPEN}.
     *
     * @param key the VM's key
     * @param copyKey the key of the file for {@link Source#COPY}
     * @param minimum the oldest acceptable sequence number
     * @param first the sequence number of the next save
     * @param state what the guest is told; null to take that from the save
     */
    public record Open(
            PersistentMemory settings,
            byte[] key,
            Source source,
            byte[] copyKey,
            long minimum,
            long first,
            BootState state) {}

    public record Value(long value) {}

    /**
     * The state of the memory.
     *
     * @param state the current regions, with the number, time and size of the last save
     * @param problem why the last save failed or the file was rejected; otherwise empty
     */
    public record Report(Commit state, String problem) {}

    private MemoryOps() {}
}
