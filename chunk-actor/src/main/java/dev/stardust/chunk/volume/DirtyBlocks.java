package dev.stardust.chunk.volume;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongConsumer;

/**
 * A set of block numbers, as a bitmap whose pages are allocated when they get their first member. Not thread safe.
 */
public final class DirtyBlocks {
    private static final int PAGE_WORDS = DeltaFormat.PAGE_WORDS;
    private static final int PAGE_BLOCKS = DeltaFormat.PAGE_BLOCKS;

    private final long blocks;
    private long[][] pages = new long[0][];

    /** An empty set of numbers below {@code blocks}. */
    public DirtyBlocks(long blocks) {
        this.blocks = blocks;
    }

    /** Returns the words of a page, with its first block in the lowest bit, or null if it has never had a member. */
    long[] page(long number) {
        return number < pages.length ? pages[(int) number] : null;
    }

    /** Returns the words of a page for a change. */
    long[] allocatedPage(long number) {
        if (number >= pages.length) {
            pages = Arrays.copyOf(pages, Math.toIntExact(number + 1 + number / 8));
        }
        if (pages[(int) number] == null) {
            pages[(int) number] =
                    new long[(int) Math.min(PAGE_WORDS, (blocks - number * PAGE_BLOCKS + Long.SIZE - 1) / Long.SIZE)];
        }
        return pages[(int) number];
    }

    private static int word(long block) {
        return (int) (block % PAGE_BLOCKS / Long.SIZE);
    }

    boolean contains(long block) {
        long[] page = block < blocks ? page(block / PAGE_BLOCKS) : null;
        return page != null && (page[word(block)] & 1L << block) != 0;
    }

    public void add(long block) {
        addRange(block, block + 1);
    }

    /** Adds the numbers of a range that are below its size. */
    public void addRange(long from, long to) {
        long limit = Math.min(to, blocks);
        for (long b = from; b < limit; b = nextWord(b)) {
            allocatedPage(b / PAGE_BLOCKS)[word(b)] |= mask(b, limit);
        }
    }

    void removeRange(long from, long to) {
        long limit = Math.min(to, blocks);
        for (long b = nextBit(from, 0, limit); b < limit; b = nextBit(nextWord(b), 0, limit)) {
            page(b / PAGE_BLOCKS)[word(b)] &= ~mask(b, limit);
        }
    }

    private static long nextWord(long block) {
        return (block | (Long.SIZE - 1)) + 1;
    }

    /** Returns the bits of one word from {@code from} on that are below {@code limit}. */
    private static long mask(long from, long limit) {
        return -1L << from & (limit >= nextWord(from) ? -1L : (1L << limit) - 1);
    }

    /** Adds the members of another set that are below its size. */
    public void addAll(DirtyBlocks other) {
        for (long p = 0; p < other.pages.length && p * PAGE_BLOCKS < blocks; p++) {
            long[] theirs = other.page(p);
            for (int i = 0; theirs != null && i < theirs.length; i++) {
                long first = p * PAGE_BLOCKS + (long) i * Long.SIZE;
                if (theirs[i] != 0 && first < blocks) {
                    allocatedPage(p)[i] |= theirs[i] & mask(first, blocks);
                }
            }
        }
    }

    /** Keeps only the members of another set of the same size. */
    void retainAll(DirtyBlocks other) {
        for (int p = 0; p < pages.length; p++) {
            if (other.page(p) == null) {
                pages[p] = null;
            }
            for (int i = 0; pages[p] != null && i < pages[p].length; i++) {
                pages[p][i] &= other.pages[p][i];
            }
        }
    }

    /** Removes the members of another set of the same size. */
    void removeAll(DirtyBlocks other) {
        for (int p = 0; p < Math.min(pages.length, other.pages.length); p++) {
            for (int i = 0; pages[p] != null && other.pages[p] != null && i < pages[p].length; i++) {
                pages[p][i] &= ~other.pages[p][i];
            }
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
    public long size() {
        return blocks;
    }

    /**
     * The first member at or after {@code from}; the number of blocks when there is none. This may scan the whole bitmap,
     * so a loop must continue from the result.
     */
    public long next(long from) {
        return nextBit(from, 0, blocks);
    }

    public boolean isEmpty() {
        return next(0) == blocks;
    }

    /** Returns where the run of members, or of other numbers, that starts at {@code from} ends; at most {@code limit}. */
    public long runEnd(long from, long limit) {
        return nextBit(from, contains(from) ? -1L : 0, Math.min(limit, blocks));
    }

    private long nextBit(long from, long flip, long limit) {
        for (long at = from; at < limit; ) {
            long number = at / PAGE_BLOCKS;
            long[] page = page(number);
            if (page == null && (flip != 0 || number >= pages.length)) {
                return flip != 0 ? at : limit;
            }
            for (int i = word(at); page != null && i < page.length && at < limit; i++, at = nextWord(at)) {
                long found = (page[i] ^ flip) & -1L << at;
                if (found != 0) {
                    return Math.min(limit, (at & -Long.SIZE) + Long.numberOfTrailingZeros(found));
                }
            }
            at = (number + 1) * PAGE_BLOCKS;
        }
        return limit;
    }

    long count(long from, long to) {
        return ranges(from, to).stream()
                .mapToLong(range -> range.to() - range.from())
                .sum();
    }

    public long count() {
        long count = 0;
        for (long[] page : pages) {
            for (int i = 0; page != null && i < page.length; i++) {
                count += Long.bitCount(page[i]);
            }
        }
        return count;
    }

    public void clear() {
        pages = new long[0][];
    }

    /** Returns the members that are below another limit. */
    DirtyBlocks resized(long limit) {
        DirtyBlocks resized = new DirtyBlocks(limit);
        resized.addAll(this);
        return resized;
    }

    DirtyBlocks copy() {
        DirtyBlocks copy = new DirtyBlocks(blocks);
        copy.pages = Arrays.stream(pages)
                .map(page -> page == null ? null : page.clone())
                .toArray(long[][]::new);
        return copy;
    }

    void forEach(LongConsumer consumer) {
        for (long b = next(0); b < blocks; ) {
            for (long end = runEnd(b, blocks); b < end; b++) {
                consumer.accept(b);
            }
            b = next(b);
        }
    }
}
