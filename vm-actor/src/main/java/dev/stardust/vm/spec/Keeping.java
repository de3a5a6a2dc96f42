package dev.stardust.vm.spec;

/**
 * How a VM is kept as it is.
 *
 * @param quiesce whether its agent has all written to its disks first, and nothing written meanwhile
 * @param disksAlone whether its memory is left out
 * @param level of zstd for what is new to the cluster; 0 for its host's own
 * @param devices true if the state of its processors and devices is kept even without its memory, else null
 */
public record Keeping(boolean quiesce, boolean disksAlone, int level, Boolean devices) {
    /** All of it, without a word to its guest. */
    public static final Keeping WHOLE = new Keeping(false, false, 0);

    /** Higher ones take too much memory. */
    public static final int HIGHEST_LEVEL = 19;

    /** With processors and devices if with memory. */
    public Keeping(boolean quiesce, boolean disksAlone, int level) {
        this(quiesce, disksAlone, level, null);
    }
}
