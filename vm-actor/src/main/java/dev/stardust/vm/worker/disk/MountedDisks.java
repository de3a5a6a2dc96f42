package dev.stardust.vm.worker.disk;

/** A machine whose file systems the host has mounted. A snapshot freezes them instead of pausing it. Methods block. */
public interface MountedDisks {
    /** Flushes the file systems and blocks further writes. Call {@link #thaw} afterwards, even if this fails. */
    void freeze();

    void thaw();

    /** Lets the file system of a disk fill the disk, which has grown to that size. */
    void grow(String serial, long sizeBytes);
}
