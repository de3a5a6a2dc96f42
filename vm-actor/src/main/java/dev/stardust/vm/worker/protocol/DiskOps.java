package dev.stardust.vm.worker.protocol;

import dev.stardust.chunk.volume.DiskResizer;
import dev.stardust.chunk.volume.MachineDisk;

/** The worker operations that manage the copy-on-write layers of disks in use: their names and argument type. */
public final class DiskOps {
    /** Creates the next layer of every disk in advance, so that freezing is fast. */
    public static final String PREPARE = "disks.prepare";

    /** Makes all writes durable, and makes the frozen layers readable by the node. */
    public static final String FLUSH = "disks.flush";

    /** Rebases a layer onto the chunks in its extent map; see {@link MachineDisk#rebase}. */
    public static final String REBASE = "disk.rebase";

    /** Undoes a freeze by removing the top layer; see {@link MachineDisk#thaw}. */
    public static final String THAW = "disk.thaw";

    /** Grows a disk; see {@link DiskResizer#grow}. The layer is ignored. */
    public static final String GROW = "disk.grow";

    /** Takes an {@link Extend}; see {@link DiskResizer#extend}. */
    public static final String EXTEND = "disk.extend";

    /** Takes an {@link Extend}; see {@code MountedDisks.grow}. */
    public static final String GROW_MOUNT = "disk.grow-mount";

    /** Takes a {@link Select}, and returns the next batch to deduplicate; see {@link MachineDisk#deduplication}. */
    public static final String DEDUP_SELECT = "disk.dedup.select";

    /** Takes a {@link Commit}, and returns {@link Committed}. */
    public static final String DEDUP_COMMIT = "disk.dedup.commit";

    /** The event that announces the socket of a mirror's source. */
    public static final String MIRROR_OPENED = "outbox";

    /** Continues to encrypt the plain layers of all disks, for a few seconds. */
    public static final String ENCRYPT = "disks.encrypt";

    /** The argument that limits {@link #PREPARE}, and the freeze of an export, to the VM's own disks. */
    public static final String NO_VOLUMES = "noVolumes";

    private DiskOps() {}

    /** Names the disk by its serial number, because hotplug changes the positions of disks. */
    public record Select(String serial, long idleMs, long maxBytes) {}

    /** A batch whose overlay the node has written. */
    public record Commit(String serial, long batch) {}

    /** Whether the overlay is now in use. */
    public record Committed(boolean active) {}

    /** A disk's serial number and its new size. */
    public record Extend(String serial, long sizeBytes) {}

    /** One layer of a disk. */
    public record Layer(int disk, int layer) {}
}
