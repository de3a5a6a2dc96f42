package dev.stardust.chunk.chunk;

import org.agrona.UnsafeApi;

/**
 * Splits data into content-defined chunks with FastCDC (Xia et al., USENIX ATC 2016), using normalized chunking of
 * level 2. A gear hash rolls over the bytes, and a chunk ends where the hash's masked bits are zero. The mask is
 * stricter before the average size and looser after it. Chunks never end below the minimum size and always end at the
 * maximum. A boundary depends only on the bytes since the previous boundary.
 *
 * <p>Testing the highest bits for zero equals an unsigned comparison with a threshold. All hashes here have their
 * highest bit flipped, so that one signed comparison suffices. A byte no longer affects the hash after 64 more bytes,
 * so the search runs in two independent lanes at once.
 *
 * <p>The gear table is 256 outputs of SplitMix64 seeded with the ASCII bytes "Stardust". Changing the table, the masks
 * or the sizes moves every boundary, and new data would no longer deduplicate against old data. Golden tests pin them.
 */
public final class FastCdc {
    /** A chunk never exceeds this, whatever the parameters. */
    public static final int MAX_CHUNK_BYTES = 64 << 10;

    /**
     * The chunker for disk images: minimum 8, average 32 and maximum 64 KiB. docs/internals/performance.md compares
     * other sizes.
     */
    public static final FastCdc DISK = new FastCdc(8 << 10, 32 << 10, MAX_CHUNK_BYTES);

    private static final long SEED = 0x5374617264757374L;
    private static final int NORMALIZATION = 2;

    /** A byte no longer affects the hash after this many further bytes. */
    private static final int WINDOW_BYTES = 64;

    /** The bytes that each of the two search lanes covers per step. */
    private static final int LANE_BYTES = 2048;

    /** The initial hash and the gear table, both with the highest bit flipped. */
    private static final long START = Long.MIN_VALUE;

    private static final long[] GEAR = gear();

    private final int min;
    private final int average;
    private final int max;
    private final long strictThreshold;
    private final long looseThreshold;

    /**
     * Sizes in bytes.
     *
     * @param average a power of two, at least 64
     * @param max at most {@link #MAX_CHUNK_BYTES}
     */
    public FastCdc(int min, int average, int max) {
        if (min < 1 || average < 64 || Integer.bitCount(average) != 1 || min > average || average > max) {
            throw new IllegalArgumentException("sizes must be 1 <= min <= average (a power of two) <= max");
        }
        if (max > MAX_CHUNK_BYTES) {
            throw new IllegalArgumentException("the maximum chunk size must not exceed " + MAX_CHUNK_BYTES + " bytes");
        }
        this.min = min;
        this.average = average;
        this.max = max;
        int bits = Integer.numberOfTrailingZeros(average);
        strictThreshold = threshold(bits + NORMALIZATION);
        looseThreshold = threshold(bits - NORMALIZATION);
    }

    /**
     * Returns the value below which a hash has {@code zeroBits} leading zeros. The hash shifts left, so its leading
     * bits depend on the most bytes.
     */
    private static long threshold(int zeroBits) {
        return START + (1L << (Long.SIZE - zeroBits));
    }

    /** Returns the maximum chunk length in bytes. */
    public int maxBytes() {
        return max;
    }

    /**
     * Returns the length of the chunk that starts at {@code address}. {@code length} must be at least {@link
     * #maxBytes()}, or cover all remaining data.
     */
    public int cut(long address, long length) {
        int end = (int) Math.min(length, max);
        if (end <= min) {
            return end;
        }
        long h1 = START;
        int at = min;
        int limit = Math.min(end, average);
        for (long threshold = strictThreshold; ; threshold = looseThreshold, limit = end) {
            for (; at + 2 * LANE_BYTES <= limit; at += 2 * LANE_BYTES) {
                int second = at + LANE_BYTES;
                long h2 = roll(0, address + second - WINDOW_BYTES, address + second);
                for (int i = 0;
                        i < LANE_BYTES;
                        i += 2) { // Unrolled by hand, because the JIT compiler does not unroll this loop.
                    long a = address + at + i;
                    h1 = roll(h1, a);
                    if (h1 < threshold) {
                        return at + i + 1;
                    }
                    h2 = roll(h2, a + LANE_BYTES);
                    if (h2 < threshold) { // A boundary in the first lane takes precedence.
                        return search(address, at + i + 1, second, h1, threshold, second + i + 1);
                    }
                    h1 = roll(h1, a + 1);
                    if (h1 < threshold) {
                        return at + i + 2;
                    }
                    h2 = roll(h2, a + LANE_BYTES + 1);
                    if (h2 < threshold) {
                        return search(address, at + i + 2, second, h1, threshold, second + i + 2);
                    }
                }
                h1 = h2;
            }
            int cut = search(address, at, limit, h1, threshold, 0);
            if (cut != 0 || limit == end) {
                return cut != 0 ? cut : end;
            }
            h1 = roll(h1, address + at, address + limit);
            at = limit;
        }
    }

    /**
     * Returns the first position in {@code (from, to]} at which the hash falls below the threshold, or {@code
     * otherwise}.
     */
    private static int search(long address, int from, int to, long hash, long threshold, int otherwise) {
        long h = hash;
        for (int i = from; i < to; i++) {
            h = roll(h, address + i);
            if (h < threshold) {
                return i + 1;
            }
        }
        return otherwise;
    }

    private static long roll(long hash, long from, long to) {
        long h = hash;
        for (long a = from; a < to; a++) {
            h = roll(h, a);
        }
        return h;
    }

    private static long roll(long hash, long address) {
        return (hash << 1) + GEAR[UnsafeApi.getByte(address) & 0xff];
    }

    private static long[] gear() {
        long[] table = new long[256];
        long state = SEED;
        for (int i = 0; i < table.length; i++) {
            state += 0x9E3779B97F4A7C15L;
            long z = state;
            z = (z ^ (z >>> 30)) * 0xBF58476D1CE4E5B9L;
            z = (z ^ (z >>> 27)) * 0x94D049BB133111EBL;
            table[i] = z ^ (z >>> 31) ^ START;
        }
        return table;
    }
}
