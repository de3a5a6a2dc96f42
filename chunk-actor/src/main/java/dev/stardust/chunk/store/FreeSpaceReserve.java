package dev.stardust.chunk.store;

import java.io.IOException;
import java.nio.file.Path;

/**
 * The free-space reserve for temporary files: stops downloads and conversions before they fill the host's disk. It is
 * larger than the reserve for guest writes, so that temporary files do not block guests.
 */
public final class FreeSpaceReserve {
    private static final long RESERVE_BYTES = 256L << 20;

    /** On a small disk, the reserve is the disk's size divided by this. */
    private static final int RESERVE_DIVISOR = 16;

    private static final long CHECK_INTERVAL_BYTES = 32L << 20;

    private final Path directory;
    private long uncheckedBytes;

    /** Creates a monitor for a directory that is about to receive a lot of data. */
    public FreeSpaceReserve(Path directory) {
        this.directory = directory;
    }

    /** Counts written bytes, and calls {@link #require} after every 32 MiB. */
    public void recordWrite(long bytes) throws IOException {
        uncheckedBytes += bytes;
        if (uncheckedBytes > CHECK_INTERVAL_BYTES) {
            uncheckedBytes = 0;
            require(directory);
        }
    }

    /**
     * Returns how many more free bytes are needed to write {@code bytes} into a directory and keep the reserve; 0 if
     * they fit.
     */
    public static long missing(Path directory, long bytes) {
        java.io.File disk = directory.toFile();
        long reserve = Math.min(RESERVE_BYTES, disk.getTotalSpace() / RESERVE_DIVISOR);
        return Math.max(0, bytes + reserve - disk.getUsableSpace());
    }

    /** Throws {@link DiskFullException} if the directory's file system has less free space than the reserve. */
    public static void require(Path directory) throws IOException {
        if (missing(directory, 0) > 0) {
            throw new DiskFullException(directory);
        }
    }
}
