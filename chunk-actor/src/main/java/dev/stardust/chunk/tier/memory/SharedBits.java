package dev.stardust.chunk.tier.memory;

import org.agrona.UnsafeApi;

/** A bitmap in memory that several processes share. */
final class SharedBits {
    private static final int WORD_BITS = Long.SIZE;

    private final long address;
    private final long count;

    /**
     * Wraps the 64-bit words that start at {@code address}.
     *
     * @param count the number of bits
     */
    SharedBits(long address, long count) {
        this.address = address;
        this.count = count;
    }

    /** Returns the bytes needed for {@code count} bits. */
    static long bytes(long count) {
        return (count + WORD_BITS - 1) / WORD_BITS * Long.BYTES;
    }

    /** Reads a bit with acquire semantics: if it is set, the writes that preceded setting it are visible. */
    boolean get(long i) {
        return (UnsafeApi.getLongAcquire(null, word(i)) & mask(i)) != 0;
    }

    /** Sets a bit with release semantics: a reader that sees it also sees the preceding writes. */
    void set(long i) {
        UnsafeApi.getAndBitwiseOrLong(null, word(i), mask(i));
    }

    private long word(long i) {
        if (i < 0 || i >= count) {
            throw new IndexOutOfBoundsException("bit index " + i + " is out of range for " + count + " bits");
        }
        return address + i / WORD_BITS * Long.BYTES;
    }

    private static long mask(long i) {
        return 1L << i % WORD_BITS;
    }
}
