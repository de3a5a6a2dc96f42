package dev.stardust.chunk.volume;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongConsumer;

/** A set of block numbers, as a bitmap. Not thread safe. */
final class DirtyBlocks {
    private final long[] words;
    private final long blocks;

    /** An empty set of numbers below {@code blocks}. */
    DirtyBlocks(long blocks) {
        this.blocks = blocks;
        words = new long[Math.toIntExact((blocks + 63) / 64)];
    }

    boolean contains(long block) {
        return (words[(int) (block >>> 6)] & 1L << block) != 0;
    }

    void add(long block) {
        words[(int) (block >>> 6)] |= 1L << block;
    }

    void remove(long block) {
        words[(int) (block >>> 6)] &= ~(1L << block);
    }

    /** Adds the numbers of a range that are below its size. */
    void addRange(long from, long to) {
        for (long b = from; b < Math.min(to, blocks); b++) {
            add(b);
        }
    }

    /** Adds the members of another set that are below its size. */
    void addAll(DirtyBlocks other) {
        for (int i = 0; i < Math.min(words.length, other.words.length); i++) {
            words[i] |= other.words[i];
        }
        if (blocks % Long.SIZE != 0) {
            words[words.length - 1] &= (1L << blocks) - 1;
        }
    }

    /** Keeps only the members of another set of the same size. */
    void retainAll(DirtyBlocks other) {
        for (int i = 0; i < words.length; i++) {
            words[i] &= other.words[i];
        }
    }

    /** Removes the members of another set of the same size. */
    void removeAll(DirtyBlocks other) {
        for (int i = 0; i < words.length; i++) {
            words[i] &= ~other.words[i];
        }
    }

    /** Returns the runs of members from {@code from} up to, but not including, {@code to}. */
    List<DeltaVolume.BlockRange> ranges(long from, long to) {
        List<DeltaVolume.BlockRange> ranges = new ArrayList<>();
        long limit = Math.min(to, blocks);
        for (long b = nextBit(from, 0, limit); b < limit; ) {
            long end = nextBit(b, -1L, limit);
            ranges.add(new DeltaVolume.BlockRange(b, end));
            b = nextBit(end, 0, limit);
        }
        return ranges;
    }

    /** Returns the exclusive upper bound of the block numbers. */
    long size() {
        return blocks;
    }

    /**
     * The first member at or after {@code from}; the number of blocks when there is none. This may scan the whole bitmap,
     * so a loop must continue from the result.
     */
    long next(long from) {
        return nextBit(from, 0, blocks);
    }

    /** Returns whether a number from {@code from} up to, but not including, {@code to} is a member. */
    boolean intersects(long from, long to) {
        long limit = Math.min(to, blocks);
        return nextBit(from, 0, limit) < limit;
    }

    /** Returns where the run of members, or of other numbers, that starts at {@code from} ends; at most {@code limit}. */
    long runEnd(long from, long limit) {
        return nextBit(from, contains(from) ? -1L : 0, Math.min(limit, blocks));
    }

    private long nextBit(long from, long flip, long limit) {
        if (from >= limit) {
            return limit;
        }
        int i = (int) (from >>> 6);
        long word = (words[i] ^ flip) & -1L << from;
        while (word == 0) {
            if ((long) ++i << 6 >= limit) {
                return limit;
            }
            word = words[i] ^ flip;
        }
        return Math.min(limit, ((long) i << 6) + Long.numberOfTrailingZeros(word));
    }

    long count(long from, long to) {
        return ranges(from, to).stream()
                .mapToLong(range -> range.to() - range.from())
                .sum();
    }

    long count() {
        long n = 0;
        for (long w : words) {
            n += Long.bitCount(w);
        }
        return n;
    }

    void clear() {
        Arrays.fill(words, 0);
    }

    DirtyBlocks copy() {
        DirtyBlocks copy = new DirtyBlocks(blocks);
        System.arraycopy(words, 0, copy.words, 0, words.length);
        return copy;
    }

    void forEach(LongConsumer consumer) {
        for (long b = next(0); b < blocks; b = next(b + 1)) {
            consumer.accept(b);
        }
    }

    /** The words of the bitmap, block 0 in the lowest bit of the first. */
    long[] words() {
        return words;
    }
}
