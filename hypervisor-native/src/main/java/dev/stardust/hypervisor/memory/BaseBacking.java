package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.libc.MappedMemory;

/**
 * Guest RAM that is a private, copy-on-write mapping of a base's memory file. Dropping a page of such a mapping would
 * expose the base's content again. To make discarded pages read as zeros, this class maps anonymous memory over them.
 * That memory stays mapped, so a later discard only needs to drop it.
 *
 * <p>Each isolated range costs two mappings, and a process may have 65,530 ({@code vm.max_map_count}). The number of
 * isolated ranges is therefore limited, and small ones are not discarded. A range next to an earlier one costs no
 * mapping, because the kernel merges them.
 */
final class BaseBacking implements Backing {
    /** The minimum size, in pages, of an isolated range that is discarded. */
    static final int MIN_ISOLATED_PAGES = 16;

    /**
     * The maximum number of isolated ranges over the RAM's lifetime. With it, 50 machines use less than half of a
     * process's mappings.
     */
    static final int MAX_ISOLATED_RANGES = 256;

    private final MappedMemory mapping;
    private final long ramAt;
    private final long sizeBytes;
    private final DirtyBitmap initiallyTouched;

    /** The pages that were replaced by anonymous memory. */
    private final DirtyBitmap replaced;

    /** Never decremented, because ranges that have grown together may still be separate mappings. */
    private int isolatedRanges;

    /**
     * Creates the backing for an existing mapping.
     *
     * @param ramAt the byte offset of RAM in the mapping
     * @param begun the pages of the file that count as touched
     */
    BaseBacking(MappedMemory mapping, long ramAt, long sizeBytes, DirtyBitmap begun) {
        this.initiallyTouched = begun;
        this.mapping = mapping;
        this.ramAt = ramAt;
        this.sizeBytes = sizeBytes;
        replaced = DirtyBitmap.forBytes(sizeBytes);
    }

    @Override
    public synchronized boolean discard(long at, long length) {
        long first = at >>> DirtyBitmap.PAGE_SHIFT;
        long count = length >>> DirtyBitmap.PAGE_SHIFT;
        if (replaced.nextClear(first) >= first + count) {
            mapping.drop(ramAt + at, length);
            return true;
        }
        if (!adjoins(first, count)) {
            if (count < MIN_ISOLATED_PAGES || isolatedRanges == MAX_ISOLATED_RANGES) {
                return false;
            }
            isolatedRanges++;
        }
        mapping.overlayAnonymous(ramAt + at, length);
        replaced.setRange(first, count);
        return true;
    }

    /** Needs no new mapping, so it works for single pages and however fragmented the guest's memory is. */
    @Override
    public void release(long at, long length) {
        mapping.drop(ramAt + at, length);
    }

    private boolean adjoins(long first, long count) {
        long next = replaced.nextSet(Math.max(0, first - 1));
        return next >= 0 && next <= first + count;
    }

    /** Includes replaced pages. They differ from the base, but are in no page table until they are accessed. */
    @Override
    public void addTouched(DirtyBitmap into) {
        TouchedPages.ofPrivateMapping(mapping.address() + ramAt, sizeBytes, into);
        replaced.orInto(into);
        initiallyTouched.orInto(into);
    }

    @Override
    public void close() {
        // There is nothing to release except the mapping.
    }
}
