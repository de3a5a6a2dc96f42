package dev.stardust.vm.worker.qemu;

import java.util.BitSet;
import java.util.function.LongUnaryOperator;

/**
 * The sections of a sparse memory file that have ever held data. Only these can have written pages, so a scan for writes can skip
 * the memory that a guest has never used. Not thread-safe.
 */
final class UsedSections {
    static final long SECTION_BYTES = 16L << 20;

    /** Receives a run of used sections. */
    interface Visitor {
        void visit(long offset, long bytes);
    }

    private final LongUnaryOperator nextData;
    private final BitSet used = new BitSet();

    /** @param nextData returns the offset of the first data at or after an offset, or -1 */
    UsedSections(LongUnaryOperator nextData) {
        this.nextData = nextData;
    }

    /** A section stays used after its pages were freed, because a page can be written and freed between two calls. */
    void forEach(Visitor visitor) {
        for (long data = nextUnseen(0); data >= 0; data = nextUnseen((int) (data / SECTION_BYTES))) {
            used.set((int) (data / SECTION_BYTES));
        }
        for (int first = used.nextSetBit(0); first >= 0; ) {
            int end = used.nextClearBit(first);
            visitor.visit(first * SECTION_BYTES, (end - first) * SECTION_BYTES);
            first = used.nextSetBit(end);
        }
    }

    private long nextUnseen(int section) {
        return nextData.applyAsLong(used.nextClearBit(section) * SECTION_BYTES);
    }
}
