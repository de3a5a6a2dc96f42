package dev.stardust.chunk.manifest;

import java.io.IOException;

/**
 * Iterates over the data ranges of a sparse file. Ranges are rounded outward to 4 KiB, regardless of the file system's
 * block size.
 */
final class DataRuns {
    private static final long BLOCK_BYTES = 4096;

    private final Seek nextData;
    private final Seek nextHole;
    private final long sizeBytes;
    private long begin;
    private long end;

    /**
     * Finds the next data byte or hole at or after a position, like {@code lseek(2)}. Returns the file's size if there
     * is none.
     */
    @FunctionalInterface
    interface Seek {
        long from(long position) throws IOException;
    }

    /**
     * @param nextData by SEEK_DATA
     * @param nextHole by SEEK_HOLE
     */
    DataRuns(Seek nextData, Seek nextHole, long sizeBytes) {
        this.nextData = nextData;
        this.nextHole = nextHole;
        this.sizeBytes = sizeBytes;
    }

    /** Advances to the next range. Returns false if there is none. */
    boolean next() throws IOException {
        if (end >= sizeBytes) {
            return false;
        }
        long data = nextData.from(end);
        if (data >= sizeBytes) {
            return false;
        }
        // Search from the data itself, because the start of its block may be a hole.
        long hole = nextHole.from(data);
        begin = Math.max(end, data & -BLOCK_BYTES);
        end = Math.min(sizeBytes, (hole + BLOCK_BYTES - 1) & -BLOCK_BYTES);
        return true;
    }

    long begin() {
        return begin;
    }

    long end() {
        return end;
    }
}
