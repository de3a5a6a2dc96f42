package dev.stardust.vm.worker.protocol;

/**
 * The worker operations that capture a VM for a base or snapshot: their names and reply types. The worker writes guest
 * RAM to a directory, because the node cannot read it directly, and freezes the disks. It pre-copies RAM while the
 * guest runs, and copies only the changed pages during the pause. The node then converts both to chunks while the guest
 * runs again.
 */
public final class BaseExport {
    /** Pre-copies RAM into the directory given as {@code folder}. The next export must name the same directory. */
    public static final String AHEAD = "base.ahead";

    /** Writes the RAM of a paused guest into the directory given as {@code folder}, and freezes the disks. */
    public static final String OP = "base.export";

    /**
     * Pauses a running guest, saves its state, performs {@link #OP} and resumes the guest, even if the node dies
     * meanwhile.
     */
    public static final String MOMENT = "base.moment";

    /**
     * Pauses the guest, or freezes a container's file systems, until {@link #MOMENT} or {@link #DONE}, but for at most {@link #HOLD_LIMIT_MS}.
     */
    public static final String HOLD = "base.hold";

    /** Makes {@link #MOMENT} fail unless the guest is still paused by {@link #HOLD}. */
    public static final String HELD = "held";

    public static final long HOLD_LIMIT_MS = 15_000;

    /** Releases the resources of an export. Call it after the guest has resumed. */
    public static final String DONE = "base.done";

    /** Writes only the pages that differ from the guest's base into {@code folder}. The other pages are holes. */
    public static final String OWN = "base.own";
    /**
     * The argument that lets {@link #OWN} respond before it has written the pages. The worker holds a lock (flock) on the file
     * until it has finished, also if the machine is destroyed. It stops early if the file's size changes.
     */
    public static final String IN_BACKGROUND = "inBackground";

    /** The argument that makes {@link #OP} skip RAM. */
    public static final String DISKS_ALONE = "disksAlone";

    /** The name of the RAM file, a sparse file of the RAM's size. */
    public static final String MEMORY = "memory";

    /** The argument that makes {@link #MOMENT} skip the vCPU and device state. */
    public static final String NO_STATE = "noState";

    /** The argument that makes {@link #OP} leave the disks alone. */
    public static final String NO_DISKS = "noDisks";

    /** The argument of {@link #AHEAD} that names the export, and makes the worker track the changes after it. */
    public static final String ID = "id";

    /** Reports that the export {@link #ID} was stored as the manifest that later exports name as {@link #PARENT}. */
    public static final String STORED = "base.stored";

    /**
     * The argument of {@link #AHEAD} with the manifest of an earlier memory. If the worker knows the changes since, it
     * exports only those and writes {@link #WINDOWS}.
     */
    public static final String PARENT = "parent";

    /**
     * The name of a file with one bit per 64 KiB window of RAM, lowest bit first. If it exists, {@link #MEMORY} holds
     * only these windows and the {@link #PAGES}, and the rest is as in the parent.
     */
    public static final String WINDOWS = "memory.windows";

    /** The argument of {@link #AHEAD} with the number of {@link #PAGES} that may be exported. The default is 0. */
    public static final String MAX_PAGES = "maxPages";

    /**
     * The name of a file with one bit per page, lowest bit first. {@link #MEMORY} holds these pages in addition to the
     * {@link #WINDOWS}.
     */
    public static final String PAGES = "memory.pages";

    /**
     * Lets a worker that does not know the changes since a parent find them by hashing. It takes a {@link Comparison},
     * returns a {@link Compared}, and precedes {@link #AHEAD}.
     */
    public static final String COMPARE = "base.compare";

    private BaseExport() {}

    /**
     * One step of {@link #COMPARE}. The first step has no extents.
     *
     * @param extents the next {@link ExtentHash}es of the parent, or null for the first step
     * @param last whether the parent has no further extents
     */
    public record Comparison(String parent, byte[] extents, boolean last) {}

    /** The result of a step of {@link #COMPARE}: whether the worker wants the next step. */
    public record Compared(boolean continues) {}

    /**
     * The result of an export.
     *
     * @param layers each disk's new, empty top layer, or 0 for a read-only disk
     */
    public record Reply(int[] layers) {}

    /** The result of {@link #MOMENT}. {@code layers} is as in {@link Reply}. */
    public record Taken(int[] layers, byte[] state, long pausedUs) {}
}
