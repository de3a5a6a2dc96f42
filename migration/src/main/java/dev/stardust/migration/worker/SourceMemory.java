package dev.stardust.migration.worker;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.machine.LocalMachine;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import dev.stardust.migration.page.PageEncoder;
import dev.stardust.migration.page.PageRange;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.BitSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongConsumer;

/**
 * Decides which pages of the guest's RAM a migration sends, and when. Only {@link #markFree} is thread-safe.
 *
 * <p>With post-copy, only the first round sends pages, and the target fetches the rest after the pause.
 */
final class SourceMemory {
    /** The first round checks for free and written pages after each slice of this many pages. */
    private static final int SLICE_PAGES = 1024;

    private static final long MIN_COLLECT_INTERVAL_NS = TimeUnit.MILLISECONDS.toNanos(100);

    /** The search for written pages takes at most one part in this many of the first round. */
    private static final int COLLECT_TIME_DIVISOR = 5;

    /** With post-copy, the first round ends when one in this many of the guest's pages has been sent in vain. */
    private static final int WASTE_DIVISOR = 8;

    /** Fewer pages than this are sent in the pause, because the guest would wait longer for them later. */
    private static final int MIN_DEFERRED_PAGES = 64;

    private final LocalMachine machine;
    private final PageEncoder encoder;
    private final PageRange memory;
    private final int requiredPages;

    /** The pages that may differ from the target's initial content, and that no round has looked at yet. */
    private final DirtyBitmap unsent;

    /** The pages that were written since the migration started, and not sent since. */
    private final DirtyBitmap dirty;

    private final BitSet loadedSlices = new BitSet();

    private final AtomicReference<byte[]> free = new AtomicReference<>();

    /**
     * @param touched becomes this object's property
     * @param requiredPages with post-copy, how many pages at the start of the RAM cannot be deferred; otherwise 0
     */
    SourceMemory(LocalMachine machine, PageEncoder encoder, DirtyBitmap touched, int requiredPages) {
        this.machine = machine;
        this.encoder = encoder;
        this.requiredPages = requiredPages;
        memory = PageRange.of(machine.memory());
        unsent = touched;
        dirty = new DirtyBitmap(touched.pages());
    }

    boolean isPostCopy() {
        return requiredPages > 0;
    }

    /** Returns the set to which a caller may add pages before the first round. */
    DirtyBitmap unsent() {
        return unsent;
    }

    /** Takes a list of {@code FreePages}, which the guest has made after the start of the migration. */
    void markFree(byte[] runs) {
        free.set(runs);
    }

    /** Finds the newly written pages, and returns how many pages the next round must send. */
    long collect() {
        if (isPostCopy()) {
            return 0;
        }
        machine.collectDirty(dirty);
        return dirty.cardinality();
    }

    void sendFirstRound() {
        machine.collectDirty(dirty);
        if (isPostCopy()) {
            sendQuietPages();
            return;
        }
        boolean trustsLog = !machine.logsByHash();
        for (long from = 0; from < unsent.pages(); from += SLICE_PAGES) {
            dropFreePages(trustsLog);
            forEachInSlice(unsent, from, page -> {
                load(page);
                unsent.clear(page);
                dirty.set(page);
            });
            forEachInSlice(dirty, from, page -> {
                dirty.clear(page);
                encoder.page((int) page);
            });
        }
    }

    /** Makes an unsent page readable. A request to the machine is slow, so it covers the page's whole slice. */
    private void load(long page) {
        int slice = (int) (page / SLICE_PAGES);
        if (!loadedSlices.get(slice)) {
            long first = (long) slice * SLICE_PAGES;
            machine.load(first, Math.min(SLICE_PAGES, unsent.pages() - first));
            loadedSlices.set(slice);
        }
    }

    /** Sends the pages that the guest does not write, for as long as most of them stay unchanged. */
    private void sendQuietPages() {
        boolean trustsLog = !machine.logsByHash();
        long usedPages = unsent.cardinality();
        DirtyBitmap sent = new DirtyBitmap(unsent.pages());
        long collectNs = System.nanoTime() + MIN_COLLECT_INTERVAL_NS;
        for (long from = 0; from < unsent.pages(); from += SLICE_PAGES) {
            dropFreePages(trustsLog);
            forEachInSlice(unsent, from, page -> {
                if (!dirty.get(page)) {
                    unsent.clear(page);
                    sent.set(page);
                    encoder.page((int) page);
                }
            });
            long nowNs = System.nanoTime();
            if (nowNs - collectNs > 0) {
                encoder.endPages();
                machine.collectDirty(dirty);
                if (countDirty(sent) > usedPages / WASTE_DIVISOR || dirty.cardinality() > usedPages / 2) {
                    return;
                }
                collectNs =
                        nowNs + Math.max(MIN_COLLECT_INTERVAL_NS, (System.nanoTime() - nowNs) * COLLECT_TIME_DIVISOR);
            }
        }
    }

    private long countDirty(DirtyBitmap pages) {
        long count = 0;
        for (long page = dirty.nextSet(0); page >= 0; page = dirty.nextSet(page + 1)) {
            count += pages.get(page) ? 1 : 0;
        }
        return count;
    }

    private static void forEachInSlice(DirtyBitmap pages, long from, LongConsumer action) {
        for (long page = from; page < Math.min(pages.pages(), from + SLICE_PAGES); page++) {
            if (pages.get(page)) {
                action.accept(page);
            }
        }
    }

    /**
     * A page that the guest uses again is written first, and so is dirty by then or becomes dirty later. A log that
     * compares hashes would miss a write of the same content.
     */
    private void dropFreePages(boolean trustsLog) {
        byte[] list = free.getAndSet(null);
        ByteBuffer runs =
                ByteBuffer.wrap(list == null || !trustsLog ? new byte[0] : list).order(ByteOrder.LITTLE_ENDIAN);
        GuestMemory ram = machine.memory();
        long nextAddress = 0;
        while (runs.remaining() >= 2 * Integer.BYTES) {
            long address = Integer.toUnsignedLong(runs.getInt()) << DirtyBitmap.PAGE_SHIFT;
            long bytes = Integer.toUnsignedLong(runs.getInt()) << DirtyBitmap.PAGE_SHIFT;
            if (address >= nextAddress && ram.contains(address, bytes)) {
                nextAddress = address + bytes;
                long offset = ram.checkedAddress(address, bytes) - ram.address();
                if (offset >= 0 && offset + bytes <= ram.sizeBytes()) {
                    dropRun(offset >> DirtyBitmap.PAGE_SHIFT, bytes >> DirtyBitmap.PAGE_SHIFT);
                }
            }
        }
    }

    /** A guest that clears the pages that it frees (init_on_free) relies on finding the zeros later. */
    private void dropRun(long first, long count) {
        for (long page = first; page < first + count; page++) {
            if (unsent.get(page) && !dirty.get(page) && !isZero(page)) {
                unsent.clear(page);
                encoder.untouched(1);
                encoder.skip();
            }
        }
    }

    private boolean isZero(long page) {
        load(page);
        return NativeBuffer.isZero(memory.address() + (page << DirtyBitmap.PAGE_SHIFT), DirtyBitmap.PAGE_SIZE);
    }

    /** Sends the pages that {@link #collect} has found, and those that no round has looked at yet. */
    void sendDirty() {
        if (!isPostCopy()) {
            for (long page = unsent.nextSet(0); page >= 0; page = unsent.nextSet(page + 1)) {
                load(page);
            }
            unsent.drainInto(dirty);
            encoder.pages(dirty);
            dirty.clear();
        }
    }

    /** Sends what a paused guest cannot start without, and returns the pages that the target must fetch later. */
    DirtyBitmap deferRest() {
        dropFreePages(!machine.logsByHash());
        machine.collectDirty(dirty);
        unsent.drainInto(dirty);
        if (machine.logsByHash()) {
            encoder.removeUnchanged(dirty); // This log has reported every page.
        }
        long end = dirty.cardinality() < MIN_DEFERRED_PAGES ? dirty.pages() : requiredPages;
        for (long page = dirty.nextSet(0); page >= 0 && page < end; page = dirty.nextSet(page + 1)) {
            dirty.clear(page);
            encoder.page((int) page);
        }
        return dirty;
    }
}
