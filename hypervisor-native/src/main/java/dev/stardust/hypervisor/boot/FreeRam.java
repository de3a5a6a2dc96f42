package dev.stardust.hypervisor.boot;

import java.util.ArrayList;
import java.util.List;

/**
 * Tracks the guest RAM below 4 GiB that the boot loader has not allocated yet. Addresses are guest-physical, and range
 * ends are exclusive.
 */
final class FreeRam {
    private static final long END = 1L << 32;

    private List<Range> free = new ArrayList<>();

    private record Range(long start, long end) {}

    /** Adds a free range. Ranges must be added in ascending order and must not overlap. */
    void add(long start, long end) {
        if (start < Math.min(end, END)) {
            free.add(new Range(start, Math.min(end, END)));
        }
    }

    /** Whether all of a range is free. */
    boolean isFree(long start, long end) {
        return free.stream().anyMatch(range -> range.start <= start && end <= range.end);
    }

    /** Marks a range as allocated. */
    void take(long start, long end) {
        List<Range> left = new ArrayList<>();
        for (Range range : free) {
            if (start >= range.end || end <= range.start) {
                left.add(range);
                continue;
            }
            if (range.start < start) {
                left.add(new Range(range.start, start));
            }
            if (end < range.end) {
                left.add(new Range(end, range.end));
            }
        }
        free = left;
    }

    /**
     * Finds the lowest free range of the given size, without allocating it.
     *
     * @param from the lowest allowed address
     * @param to the highest allowed end
     * @return the address, or -1 if there is none
     */
    long lowest(long bytes, long alignment, long from, long to) {
        for (Range range : free) {
            long at = (Math.max(range.start, from) + alignment - 1) / alignment * alignment;
            if (at + bytes <= Math.min(range.end, to)) {
                return at;
            }
        }
        return -1;
    }

    /** Like {@link #lowest}, but finds the highest range. */
    long highest(long bytes, long alignment, long from, long to) {
        for (int i = free.size() - 1; i >= 0; i--) {
            Range range = free.get(i);
            long latest = Math.min(range.end, to) - bytes;
            long at = latest / alignment * alignment;
            if (latest >= 0 && at >= Math.max(range.start, from)) {
                return at;
            }
        }
        return -1;
    }
}
