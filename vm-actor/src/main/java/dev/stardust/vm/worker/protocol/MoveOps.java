package dev.stardust.vm.worker.protocol;

/**
 * The worker operations that move a running VM to another worker of the same host. They exchange files in a directory,
 * which the node passes from the old worker to the new one.
 */
public final class MoveOps {
    /** Takes {@link Location}, and copies the memory while the guest runs. */
    public static final String PRE_COPY = "move.preCopy";

    /** Pauses the guest, flushes its disks and completes the files. */
    public static final String SAVE = "move.save";

    /** Releases the files, if there are any, and resumes the guest. */
    public static final String RESUME = "move.resume";

    /** Takes {@link Location}, and loads the files into a new machine, which is then paused. */
    public static final String LOAD = "move.load";

    /** Returns whether another process can map the RAM, in a field of the same name. */
    public static final String SHAREABLE = "move.shareable";

    /** The file with the device state. */
    public static final String STATE = "state";

    /** The file with the RAM. */
    public static final String MEMORY = "memory";

    /** The prefix of the file of each further memory block, before its index. */
    public static final String BLOCK = "block-";

    /** The directory of the files. {@code base} is the saved memory that the VM once started from, or null. */
    public record Location(String directory, String base) {}

    private MoveOps() {}
}
