package dev.stardust.vm.qemu;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.ForeignPages;
import dev.stardust.hypervisor.memory.GuestMemory;
import java.io.IOException;
import java.nio.file.Path;

/**
 * The RAM of a clone: QEMU maps the base's file privately, so that clones share it, and keeps what its guest writes to itself.
 * Here is a second view of the same base, into which those pages are copied when they are wanted.
 */
final class BasePages {
    private final GuestMemory view;
    private final ForeignPages own;

    /** Pages in which the view may differ from the base; null if the guest has no balloon and so never drops a page. */
    private final DirtyBitmap copied;

    /**
     * The RAM of a QEMU that runs.
     *
     * @param view a private mapping of the base in this process
     * @param balloon whether the guest can drop its own pages, which then read as in the base again
     */
    BasePages(Path base, GuestMemory view, long pid, boolean balloon) throws IOException {
        this.copied = balloon ? DirtyBitmap.forBytes(view.sizeBytes()) : null;
        this.view = view;
        this.own = ForeignPages.of(pid, base, view.sizeBytes());
    }

    /** Copies the guest's own pages as they are now. */
    void refresh() {
        DirtyBitmap pages = DirtyBitmap.forBytes(view.sizeBytes());
        own.addTouched(pages);
        refresh(pages);
    }

    /** Copies these pages, after adding to them those that the guest has dropped since they were last copied. */
    void refresh(DirtyBitmap pages) {
        if (copied != null) {
            addDropped(pages);
        }
        own.copy(pages, view.address());
    }

    /** Dropping a page changes its content, but no log of writes shows it. */
    private void addDropped(DirtyBitmap pages) {
        DirtyBitmap held = DirtyBitmap.forBytes(view.sizeBytes());
        own.addTouched(held);
        DirtyBitmap dropped = DirtyBitmap.forBytes(view.sizeBytes());
        for (long page = copied.nextSet(0); page >= 0; page = copied.nextSet(page + 1)) {
            if (!held.get(page)) {
                dropped.set(page);
                copied.clear(page);
            }
        }
        held.orInto(copied);
        pages.orInto(copied);
        dropped.orInto(pages);
    }

    /** Makes pages of the view the guest's own. */
    void give(long firstPage, long count) {
        if (copied != null) {
            copied.setRange(firstPage, count);
        }
        own.write(firstPage, count, view.address());
    }
}
