package dev.stardust.chunk.volume;

import java.util.Arrays;

/** Records when each region of a disk was last written, by {@link System#nanoTime}. Thread safe. */
final class WriteTimes {
    private static final int PAGE_REGIONS = 64;

    private final long openedNs = System.nanoTime();

    /** Nanoseconds since the disk was opened. Paged, because most guests write to a small part of their disks. */
    private long[][] pages = new long[0][];

    synchronized void written(long offset, long length) {
        long now = System.nanoTime() - openedNs;
        for (long r = offset / DedupBatch.REGION_BYTES; r * DedupBatch.REGION_BYTES < offset + length; r++) {
            int page = (int) (r / PAGE_REGIONS);
            if (page >= pages.length) {
                pages = Arrays.copyOf(pages, page + 1);
            }
            if (pages[page] == null) {
                pages[page] = new long[PAGE_REGIONS];
            }
            pages[page][(int) (r % PAGE_REGIONS)] = now;
        }
    }

    /** Returns whether a region was written at or after that time. Writes from before the disk was opened are old. */
    synchronized boolean writtenSince(int region, long timeNs) {
        int page = region / PAGE_REGIONS;
        long written = page < pages.length && pages[page] != null ? pages[page][region % PAGE_REGIONS] : 0;
        return written > 0 && written >= timeNs - openedNs;
    }
}
