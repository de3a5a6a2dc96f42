package dev.stardust.vm.worker.export;

import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.vm.worker.protocol.BaseExport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;

/**
 * Selects what an incremental export holds: whole windows, and single pages of other windows. A whole window compresses
 * better and is restored faster, so it is preferred if that at most doubles its changes. Not thread-safe.
 */
final class ChangedMemory {
    private final BitSet windows = new BitSet();
    private final BitSet pages = new BitSet();
    private long pagesLeft;

    /** @param maxPages after this many single pages, every changed window is exported as a whole */
    ChangedMemory(long maxPages) {
        pagesLeft = maxPages;
    }

    /**
     * Records changes, and adds the pages that must be copied for them to {@code copy}, which may be {@code changed}.
     *
     * @param populated the pages that may be read. The others are zero
     */
    void add(DirtyBitmap changed, DirtyBitmap populated, DirtyBitmap copy) {
        long page = changed.nextSet(0);
        while (page >= 0) {
            int window = (int) (page / PageRuns.WINDOW_PAGES);
            if (!windows.get(window)) {
                addWindow(window, changed, populated, copy);
            }
            page = changed.nextSet((window + 1L) * PageRuns.WINDOW_PAGES);
        }
    }

    private void addWindow(int window, DirtyBitmap changed, DirtyBitmap populated, DirtyBitmap copy) {
        int first = window * PageRuns.WINDOW_PAGES;
        int end = first + PageRuns.WINDOW_PAGES;
        int written = 0;
        int used = 0;
        for (int page = first; page < end; page++) {
            if (changed.get(page) && !pages.get(page)) {
                pages.set(page);
                pagesLeft--;
            }
            written += pages.get(page) ? 1 : 0;
            used += populated.get(page) ? 1 : 0;
        }
        boolean whole = 2 * written > used || pagesLeft < 0;
        if (whole) {
            windows.set(window);
            pagesLeft += written;
        }
        for (int page = first; page < end; page++) {
            if ((whole || changed.get(page)) && populated.get(page)) {
                copy.set(page);
            }
        }
    }

    /** Writes {@link BaseExport#WINDOWS} and {@link BaseExport#PAGES}. */
    void write(Path directory) throws IOException {
        BitSet single = new BitSet();
        pages.stream()
                .filter(page -> !windows.get(page / PageRuns.WINDOW_PAGES))
                .forEach(single::set);
        Files.write(directory.resolve(BaseExport.PAGES), single.toByteArray());
        Files.write(directory.resolve(BaseExport.WINDOWS), windows.toByteArray());
    }
}
