package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.ForeignPages;
import dev.stardust.hypervisor.memory.GuestMemory;
import java.io.IOException;
import java.nio.file.Path;

/**
 * Mirrors the RAM of a QEMU clone into the worker. QEMU maps the base file privately, so clones share unchanged pages,
 * but the guest's writes are invisible to other processes. This class maps the same base and copies the written pages
 * from QEMU on demand.
 */
final class BasePages {
    private final GuestMemory view;
    private final ForeignPages own;

    /** Pages in which the view may differ from the base. */
    private final DirtyBitmap copied;

    private long reachableBytes;
    private boolean discards;

    /**
     * Attaches to a running QEMU.
     *
     * @param base null if the RAM started empty
     * @param view a private mapping of the base in this process
     */
    BasePages(Path base, GuestMemory view, long pid) throws IOException {
        this.copied = DirtyBitmap.forBytes(view.sizeBytes());
        this.view = view;
        this.own = ForeignPages.of(pid, base, view.sizeBytes());
    }

    /**
     * Sets what the guest's current devices allow.
     *
     * @param bytes how much of the mapping the guest can reach
     * @param canDiscard whether the guest can drop its private pages, which then revert to the base's content
     */
    void configure(long bytes, boolean canDiscard) {
        reachableBytes = bytes;
        discards |= canDiscard;
    }

    /** Copies the current content of all pages that the guest has written. */
    void refresh() {
        DirtyBitmap pages = DirtyBitmap.forBytes(view.sizeBytes());
        own.addTouched(pages, reachableBytes);
        refresh(pages);
    }

    /** Copies these pages, after adding to them those that the guest has dropped since they were last copied. */
    void refresh(DirtyBitmap pages) {
        if (discards) {
            addDropped(pages);
        } else {
            pages.orInto(copied);
        }
        own.copy(pages, view.address());
    }

    /** Dropping a page changes its content, but no log of writes shows it. */
    private void addDropped(DirtyBitmap pages) {
        DirtyBitmap held = DirtyBitmap.forBytes(view.sizeBytes());
        own.addTouched(held, reachableBytes);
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

    /** Copies consecutive pages from QEMU's memory into the view. */
    void readFromGuest(long firstPage, long count) {
        copied.setRange(firstPage, count);
        own.read(firstPage, count, view.address() + (firstPage << DirtyBitmap.PAGE_SHIFT));
    }

    /** Writes pages from the view into QEMU's memory. */
    void writeToGuest(long firstPage, long count) {
        copied.setRange(firstPage, count);
        own.write(firstPage, count, view.address());
    }

    /** See {@link QemuMachine#privatePages}. */
    ForeignPages privatePages(DirtyBitmap into) {
        own.addTouched(into, reachableBytes);
        return own;
    }
}
