package dev.stardust.cluster.stream;

import java.util.ArrayList;
import java.util.List;

/**
 * Tracks the missing ranges of an incoming stream, so that all of them can be requested within one round trip. Aeron
 * requests only the first gap, and repeats that request without regard to the round-trip time. Not thread-safe.
 */
final class StreamGaps {
    /** Bounds the memory and the time per packet. A gap beyond this number is requested once it is the first. */
    static final int MAX_GAPS = 256;

    private final int termBytes;

    /** Ordered by position. */
    private final List<Gap> gaps = new ArrayList<>();

    private long highest;

    /** Sends one retransmission request, for a range within one term. */
    @FunctionalInterface
    interface Requests {
        void send(long position, int length);
    }

    private static final class Gap {
        private long from;
        private long to;
        private boolean requested;
        private long requestedNs;

        Gap(long from, long to) {
            this.from = from;
            this.to = to;
        }
    }

    StreamGaps(int termBytes, long startPosition) {
        this.termBytes = termBytes;
        highest = startPosition;
    }

    /** Records a received range, which is empty for a heartbeat. Returns the number of bytes that it shows to be lost. */
    long onReceived(long from, long to) {
        long lost = Math.max(0, from - highest);
        if (lost > termBytes) {
            return 0; // No window reaches that far, and Aeron drops the packet.
        }
        if (lost > 0 && gaps.size() < MAX_GAPS) {
            gaps.add(new Gap(highest, from));
        } else if (from < highest && from < to) {
            remove(from, to);
        }
        highest = Math.max(highest, to);
        return lost;
    }

    /**
     * Requests each gap that was not requested within {@code retryNs}.
     *
     * @param first the position of the first gap in Aeron's buffer, which is authoritative
     */
    void request(long first, int firstLength, long nowNs, long retryNs, Requests requests) {
        remove(Long.MIN_VALUE, first);
        if (gaps.isEmpty() || gaps.get(0).from > first) {
            gaps.add(
                    0,
                    new Gap(first, Math.min(first + firstLength, gaps.isEmpty() ? Long.MAX_VALUE : gaps.get(0).from)));
        }
        for (Gap gap : gaps) {
            if (!gap.requested || nowNs - gap.requestedNs >= retryNs) {
                gap.requested = true;
                gap.requestedNs = nowNs;
                for (long at = gap.from; at < gap.to; ) {
                    int length = (int) Math.min(gap.to - at, termBytes - Math.floorMod(at, termBytes));
                    requests.send(at, length);
                    at += length;
                }
            }
        }
    }

    private void remove(long from, long to) {
        for (int i = 0; i < gaps.size() && gaps.get(i).from < to; i++) {
            Gap gap = gaps.get(i);
            if (gap.to <= from) {
                continue;
            }
            if (from <= gap.from && to >= gap.to) {
                gaps.remove(i--);
            } else if (from <= gap.from) {
                gap.from = to;
            } else {
                if (to < gap.to && gaps.size() < MAX_GAPS) {
                    Gap rest = new Gap(to, gap.to);
                    rest.requested = gap.requested;
                    rest.requestedNs = gap.requestedNs;
                    gaps.add(i + 1, rest);
                }
                gap.to = from;
            }
        }
    }
}
