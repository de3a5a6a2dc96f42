package dev.stardust.migration.page;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.memory.PageHasher;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;

/**
 * Copies, classifies and hashes guest pages in batches, on other threads if it has any. It passes the pages on in their
 * order, on the caller's thread. Not thread-safe.
 */
final class PageScanner implements AutoCloseable {
    /** A batch stays in the CPU's cache until it is passed on. */
    private static final int BATCH_PAGES = 32;

    /** A batch takes far longer than handing it to another thread. */
    private static final int PARALLEL_BATCH_PAGES = 256;

    /** Receives the pages. */
    interface Listener {
        void zero(int number);

        void asInBase(int number);

        /** The addresses of the copy and its hash are valid during the call. The mask is that of {@link LinePacking#copy}. */
        void data(int number, long copy, long mask, long hash);
    }

    private final PageRange memory;
    private final PageRange base;
    private final Listener listener;
    private final int threads;
    private final int batchPages;
    private final Lane helpers;
    private final Queue<Batch> scanning = new ArrayDeque<>();
    private final Queue<Batch> free = new ArrayDeque<>();
    private PageHasher hasher;
    private Batch open;

    private final class Batch {
        final int[] numbers = new int[batchPages];
        final long[] masks = new long[batchPages];
        final boolean[] inBase = new boolean[batchPages];
        final MappedMemory buffer = MappedMemory.anonymous((long) batchPages * (Pages.SIZE + PageHasher.HASH_BYTES));
        final PageHasher ownHasher = threads == 0 ? hasher : hasher.forAnotherThread();
        int count;
        CompletableFuture<Void> scanned;

        long copy(int slot) {
            return buffer.address() + (long) slot * Pages.SIZE;
        }

        long hash(int slot) {
            return copy(batchPages) + (long) slot * PageHasher.HASH_BYTES;
        }

        void scan() {
            int slot = 0;
            for (int i = 0; i < count; i++) {
                masks[i] = LinePacking.copy(memory.page(numbers[i]), copy(slot));
                inBase[i] = masks[i] != 0 && base != null && Pages.equal(copy(slot), base.page(numbers[i]));
                slot += masks[i] == 0 || inBase[i] ? 0 : 1;
            }
            if (slot > 0) {
                ownHasher.hash(copy(0), slot, hash(0));
            }
        }

        void passOn() {
            int slot = 0;
            for (int i = 0; i < count; i++) {
                if (masks[i] == 0) {
                    listener.zero(numbers[i]);
                } else if (inBase[i]) {
                    listener.asInBase(numbers[i]);
                } else {
                    listener.data(numbers[i], copy(slot), masks[i], hash(slot));
                    slot++;
                }
            }
            count = 0;
        }
    }

    /** @param threads the number of other threads; 0 to do all work on the caller's */
    PageScanner(PageRange memory, PageRange base, PageHasher hasher, int threads, Listener listener) {
        this.memory = memory;
        this.base = base;
        this.hasher = hasher;
        this.threads = threads;
        this.listener = listener;
        batchPages = threads == 0 ? BATCH_PAGES : PARALLEL_BATCH_PAGES;
        helpers = threads == 0 ? null : Background.shared().lane("scan-pages", threads);
    }

    /** Hashes all later pages with another hasher. */
    void use(PageHasher other) {
        finish();
        hasher = other;
        closeFree();
    }

    /** Adds a page, which is read at any time from now until it is passed on. */
    void add(int number) {
        if (open == null) {
            open = free.isEmpty() ? new Batch() : free.remove();
        }
        open.numbers[open.count++] = number;
        if (open.count == batchPages) {
            submit(threads > 0);
            passOnUntil(2 * threads);
        }
    }

    /** Passes all added pages on. */
    void finish() {
        if (open != null) {
            submit(false);
        }
        passOnUntil(0);
    }

    private void submit(boolean toHelper) {
        Batch batch = open;
        open = null;
        scanning.add(batch);
        batch.scanned = toHelper ? CompletableFuture.runAsync(batch::scan, helpers) : null;
        if (!toHelper) {
            batch.scan();
        }
    }

    private void passOnUntil(int left) {
        while (scanning.size() > left) {
            Batch batch = scanning.peek();
            if (batch.scanned != null) {
                batch.scanned.join();
            }
            batch.passOn();
            free.add(scanning.remove());
        }
    }

    private void closeFree() {
        free.forEach(batch -> batch.buffer.close());
        free.clear();
    }

    /** Waits until no thread reads the guest's memory. */
    @Override
    public void close() {
        for (Batch batch : scanning) {
            if (batch.scanned != null) {
                batch.scanned.exceptionally(failure -> null).join();
            }
        }
        free.addAll(scanning);
        scanning.clear();
        if (open != null) {
            free.add(open);
            open = null;
        }
        closeFree();
    }
}
