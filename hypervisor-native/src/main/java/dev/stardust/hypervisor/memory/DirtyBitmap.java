package dev.stardust.hypervisor.memory;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import org.agrona.UnsafeApi;

/**
 * A dirty page bitmap with one bit per 4 KiB page. Any thread may set bits while another drains them. A writer must set
 * the bit after writing the page. Then a drain that takes the bit sees the data, and a bit that one drain misses is
 * seen by the next.
 */
public final class DirtyBitmap {
    /** The page size in bytes. */
    public static final int PAGE_SIZE = 4096;

    /** log2 of {@link #PAGE_SIZE}. */
    public static final int PAGE_SHIFT = 12;

    private static final VarHandle WORDS = MethodHandles.arrayElementVarHandle(long[].class);

    private final long pages;
    private final long[] words;

    /** Receives the ranges of consecutive dirty pages from {@link #forEachRun}. */
    @FunctionalInterface
    public interface RunConsumer {
        /** Receives one maximal range of set pages. */
        void accept(long firstPage, long pageCount);
    }

    /** Creates an empty bitmap. */
    public DirtyBitmap(long pages) {
        if (pages <= 0 || pages > (long) Integer.MAX_VALUE * Long.SIZE / 2) {
            throw new IllegalArgumentException("invalid size for a dirty bitmap: " + pages + " pages");
        }
        this.pages = pages;
        words = new long[(int) ((pages + Long.SIZE - 1) / Long.SIZE)];
    }

    /** Creates an empty bitmap for RAM of the given size. */
    public static DirtyBitmap forBytes(long sizeBytes) {
        return new DirtyBitmap((sizeBytes + PAGE_SIZE - 1) >>> PAGE_SHIFT);
    }

    /** Number of pages. */
    public long pages() {
        return pages;
    }

    /** Length of the bitmap in native memory that {@link #orFrom} reads, in bytes. */
    public int sizeBytes() {
        return words.length * Long.BYTES;
    }

    /** Sets a page's bit. */
    public void set(long page) {
        checkRange(page, 1);
        or((int) (page / Long.SIZE), 1L << page);
    }

    /** Sets the bits of {@code count} pages. */
    public void setRange(long first, long count) {
        checkRange(first, count);
        if (count == 0) {
            return;
        }
        long last = first + count - 1;
        int firstWord = (int) (first / Long.SIZE);
        int lastWord = (int) (last / Long.SIZE);
        long headMask = -1L << first;
        long tailMask = -1L >>> (Long.SIZE - 1 - last);
        if (firstWord == lastWord) {
            or(firstWord, headMask & tailMask);
            return;
        }
        or(firstWord, headMask);
        for (int i = firstWord + 1; i < lastWord; i++) {
            or(i, -1L);
        }
        or(lastWord, tailMask);
    }

    /** Sets the bits of all pages that overlap a byte range. Does nothing if the length is 0. */
    public void setBytes(long address, long length) {
        if (length > 0) {
            long first = address >>> PAGE_SHIFT;
            setRange(first, ((address + length - 1) >>> PAGE_SHIFT) - first + 1);
        }
    }

    /** Sets all bits: every page is to be sent. */
    public void setAll() {
        setRange(0, pages);
    }

    /** Clears all bits. */
    public void clear() {
        for (int i = 0; i < words.length; i++) {
            WORDS.setVolatile(words, i, 0L);
        }
    }

    /** Clears a page's bit. */
    public void clear(long page) {
        checkRange(page, 1);
        WORDS.getAndBitwiseAnd(words, (int) (page / Long.SIZE), ~(1L << page));
    }

    /** Whether a page's bit is set. */
    public boolean get(long page) {
        checkRange(page, 1);
        return (word((int) (page / Long.SIZE)) >>> page & 1) != 0;
    }

    /** Number of bits set. */
    public long cardinality() {
        long sum = 0;
        for (int i = 0; i < words.length; i++) {
            sum += Long.bitCount(word(i));
        }
        return sum;
    }

    /** Copies the set bits into another bitmap of the same size. */
    public void orInto(DirtyBitmap other) {
        checkSameSize(other);
        for (int i = 0; i < words.length; i++) {
            other.or(i, word(i));
        }
    }

    /**
     * Moves all bits into another bitmap of the same size. A bit that is set concurrently is either moved or stays set
     * here.
     */
    public void drainInto(DirtyBitmap other) {
        checkSameSize(other);
        for (int i = 0; i < words.length; i++) {
            if (word(i) != 0) {
                other.or(i, (long) WORDS.getAndSet(words, i, 0L));
            }
        }
    }

    /**
     * Merges in a bitmap from native memory, in the layout of {@code KVM_GET_DIRTY_LOG}: little-endian, lowest page
     * first.
     *
     * @param address the start of {@link #sizeBytes()} readable bytes
     */
    public void orFrom(long address) {
        for (int i = 0; i < words.length; i++) {
            or(i, UnsafeApi.getLong(address + (long) i * Long.BYTES) & validBits(i));
        }
    }

    /** Returns the first set page at or after {@code from}, or -1. */
    public long nextSet(long from) {
        return next(from, 0);
    }

    /** Returns the first clear page at or after {@code from}, or {@link #pages()} if there is none. */
    public long nextClear(long from) {
        long found = next(from, -1L);
        return found < 0 ? pages : found;
    }

    /** Calls the consumer for each range of consecutive set pages, in ascending order. */
    public void forEachRun(RunConsumer consumer) {
        long start = nextSet(0);
        while (start >= 0) {
            long end = nextClear(start);
            consumer.accept(start, end - start);
            start = nextSet(end);
        }
    }

    private long next(long from, long invert) {
        if (from < 0) {
            throw new IndexOutOfBoundsException("page " + from);
        }
        if (from >= pages) {
            return -1;
        }
        int i = (int) (from / Long.SIZE);
        long word = (word(i) ^ invert) & validBits(i) & -1L << from;
        while (word == 0) {
            if (++i == words.length) {
                return -1;
            }
            word = (word(i) ^ invert) & validBits(i);
        }
        return (long) i * Long.SIZE + Long.numberOfTrailingZeros(word);
    }

    private long word(int i) {
        return (long) WORDS.getAcquire(words, i);
    }

    /**
     * Always uses an atomic read-modify-write. A prior check of the bit could be reordered before the writes to the
     * page.
     */
    private void or(int i, long bits) {
        if (bits != 0) {
            WORDS.getAndBitwiseOr(words, i, bits);
        }
    }

    private long validBits(int i) {
        long rest = pages - (long) i * Long.SIZE;
        return rest >= Long.SIZE ? -1L : (1L << rest) - 1;
    }

    private void checkRange(long first, long count) {
        if (first < 0 || count < 0 || count > pages - first) {
            throw new IndexOutOfBoundsException("the range of " + count + " pages at page " + first
                    + " is outside a bitmap of " + pages + " pages");
        }
    }

    private void checkSameSize(DirtyBitmap other) {
        if (other.pages != pages) {
            throw new IllegalArgumentException(
                    "cannot combine bitmaps of different sizes: " + pages + " and " + other.pages + " pages");
        }
    }
}
