package dev.stardust.chaos.simulation.mirror;

import java.util.Arrays;
import java.util.OptionalInt;

/** Knows what the disk must contain: its content at the last acknowledged flush, or later writes. */
final class Ledger {
    /** The content of the primary copy when a flush began, and the number of the last write before it. */
    record Flushed(long[] content, long lastWrite) {}

    /** For each piece, the number of its last write of zeros. */
    private final long[] zeroed = new long[SimulatedCopy.PIECES];

    private Flushed acknowledged;
    private long writes;
    private int flushes;

    long nextWrite() {
        return ++writes;
    }

    void zero(int first, int count) {
        Arrays.fill(zeroed, first, first + count, nextWrite());
    }

    long lastWrite() {
        return writes;
    }

    void acknowledge(Flushed flushed) {
        flushes++;
        if (acknowledged == null || flushed.lastWrite() > acknowledged.lastWrite()) {
            acknowledged = flushed;
        }
    }

    /** Accepts any content until the next flush, after an operator has continued without the newest copies. */
    void rollBack() {
        acknowledged = null;
    }

    int flushes() {
        return flushes;
    }

    /** Returns a piece in which a copy would lack an acknowledged write, now or after a power cut. */
    OptionalInt missingIn(SimulatedCopy copy) {
        for (int piece = 0; acknowledged != null && piece < SimulatedCopy.PIECES; piece++) {
            if (!accepts(piece, copy.visible(copy.durable[piece]))
                    || !accepts(piece, copy.visible(copy.cached[piece]))) {
                return OptionalInt.of(piece);
            }
        }
        return OptionalInt.empty();
    }

    private boolean accepts(int piece, long value) {
        return value == acknowledged.content()[piece]
                || (value == 0 ? zeroed[piece] : value) > acknowledged.lastWrite();
    }
}
