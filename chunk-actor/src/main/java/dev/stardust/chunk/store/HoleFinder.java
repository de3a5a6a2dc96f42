package dev.stardust.chunk.store;

import java.io.IOException;

/**
 * Finds the holes of one file for a reader that advances in small steps. {@code SEEK_HOLE} takes time in proportion to
 * the data before the hole, so asking the kernel at each step is quadratic. Not thread safe.
 */
public final class HoleFinder {
    private long dataFrom;
    private long dataTo;

    /**
     * Like {@link NativeFile#nextHole}. If the file has changed, the range up to the result may contain new holes, and
     * more data may follow it.
     */
    public long nextHole(NativeFile file, long position) throws IOException {
        if (position < dataFrom || position >= dataTo) {
            dataTo = file.nextHole(position);
            dataFrom = position;
        }
        return dataTo;
    }

    /** Makes the next call see the holes that were punched since the last one. */
    public void reset() {
        dataTo = 0;
    }
}
