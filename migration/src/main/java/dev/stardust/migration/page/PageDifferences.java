package dev.stardust.migration.page;

import dev.stardust.hypervisor.libc.MappedMemory;
import org.agrona.UnsafeApi;

/**
 * Turns a page into its XOR with the content that the target has, on a migration's source. Unchanged lines become zero,
 * so {@link LinePacking} omits them. The earlier content comes from the base, or from a cache of the pages that were
 * sent more than once. The cache is allocated lazily. Not thread-safe.
 */
final class PageDifferences implements AutoCloseable {
    /** The cache holds at most 64 MiB, and at most a sixteenth of the guest's memory. */
    private static final int MAX_SLOTS = 16_384;

    private static final int MEMORY_SHARE = 16;
    private static final int HASH_BYTES = 16;

    private final TargetPages target;
    private final PageRange base;
    private final int slots;
    private final MappedMemory memory;
    private final long scratch;
    private final long hashes;

    /** @param base null if the VM has none */
    PageDifferences(TargetPages target, PageRange base, int guestPages) {
        this.target = target;
        this.base = base;
        slots = slots(guestPages);
        memory = MappedMemory.anonymous(memoryBytes(guestPages));
        scratch = memory.address() + (long) slots * Pages.SIZE;
        hashes = scratch + 2L * Pages.SIZE;
    }

    private static int slots(long guestPages) {
        return (int) Math.max(1, Math.min(MAX_SLOTS, guestPages / MEMORY_SHARE));
    }

    static long memoryBytes(long guestPages) {
        return (slots(guestPages) + 2L) * Pages.SIZE + (long) slots(guestPages) * HASH_BYTES;
    }

    private long cached(int number) {
        return memory.address() + (long) (number % slots) * Pages.SIZE;
    }

    private long hashOf(int number) {
        return hashes + (long) (number % slots) * HASH_BYTES;
    }

    /** Returns the address of a copy of what the target has in a page, or 0. It is valid until {@link #remember}. */
    long onTarget(int number) {
        if (base != null && target.isBase(number)) {
            return base.page(number);
        }
        return target.holds(number, hashOf(number)) ? cached(number) : 0;
    }

    /**
     * Computes the difference for {@link #copyDifference}.
     *
     * @return its {@link LinePacking#copy} mask
     */
    long compute(long page, long before) {
        Pages.copy(page, scratch + Pages.SIZE);
        xor(before, scratch + Pages.SIZE);
        return LinePacking.copy(scratch + Pages.SIZE, scratch);
    }

    void copyDifference(long to) {
        Pages.copy(scratch, to);
    }

    /** Caches a page that the target is about to get, with the hash at address {@code hash}. */
    void remember(int number, long page, long hash) {
        Pages.copy(page, cached(number));
        UnsafeApi.copyMemory(hash, hashOf(number), HASH_BYTES);
    }

    /** Replaces {@code page} with its XOR with {@code other}. */
    static void xor(long other, long page) {
        for (int at = 0; at < Pages.SIZE; at += Long.BYTES) {
            UnsafeApi.putLong(page + at, UnsafeApi.getLong(page + at) ^ UnsafeApi.getLong(other + at));
        }
    }

    @Override
    public void close() {
        memory.close();
    }
}
