package dev.stardust.vm.spec;

/**
 * Snapshot options: what a snapshot of a VM includes and how it is taken.
 *
 * @param quiesce whether the guest agent first flushes and freezes the guest's file systems
 * @param disksAlone whether memory is omitted
 * @param level the zstd level for new chunks; 0 for the host's default
 * @param devices true to save vCPU and device state even without memory, otherwise null
 */
public record Keeping(boolean quiesce, boolean disksAlone, int level, Boolean devices) {
    /** A full snapshot, taken without quiescing the guest. */
    public static final Keeping WHOLE = new Keeping(false, false, 0);

    /** The highest zstd level. Higher levels need too much memory. */
    public static final int HIGHEST_LEVEL = 19;

    /** Creates options that save vCPU and device state only together with memory. */
    public Keeping(boolean quiesce, boolean disksAlone, int level) {
        this(quiesce, disksAlone, level, null);
    }
}
