package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.libc.MappedMemory;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * A read-only range of guest-physical addresses that shows parts of host files, and zeros elsewhere. All guests that map
 * a file share its pages. A window is not RAM: it is never dirty, saved or migrated. Mappings can change while the
 * guest runs.
 */
public final class SharedWindow implements AutoCloseable {
    private final MappedMemory mapping;
    private final MemoryRegion region;
    private final List<Runnable> beforeClose = new ArrayList<>();

    public SharedWindow(long guestAddress, long sizeBytes) {
        if (guestAddress < 0 || sizeBytes <= 0 || (guestAddress | sizeBytes) % MappedMemory.PAGE_SIZE != 0) {
            throw new IllegalArgumentException("cannot create a window of " + sizeBytes + " bytes at address "
                    + guestAddress + ": a window consists of whole 4 KiB pages");
        }
        mapping = GuestMemory.mapped(-1, sizeBytes, (over, at, bytes, fd) -> over.overlayReadOnly(at, bytes, fd, 0));
        region = new MemoryRegion(
                MemoryRegion.Kind.ROM, guestAddress, sizeBytes, mapping.address() + GuestMemory.GUARD_BYTES);
    }

    public MemoryRegion region() {
        return region;
    }

    /**
     * Shows part of a file at an offset in the window. Both offsets are multiples of the page size.
     *
     * @param fd a file that contains the whole part and never shrinks; the caller keeps ownership
     */
    public void map(long at, long bytes, int fd, long fileOffset) {
        Objects.checkFromIndexSize(at, bytes, region.sizeBytes());
        mapping.overlayReadOnly(GuestMemory.GUARD_BYTES + at, bytes, fd, fileOffset);
    }

    /** Shows zeros in a range again. */
    public void unmap(long at, long bytes) {
        map(at, bytes, -1, 0);
    }

    /** Sets the lazy loader that maps the files. It is closed with the window. */
    public void loadLazily(Arrival loader) {
        beforeClose(loader::close);
    }

    /** Registers a step that stops a thread which changes the mappings. */
    public void beforeClose(Runnable stop) {
        beforeClose.add(stop);
    }

    @Override
    public void close() {
        beforeClose.forEach(Runnable::run);
        mapping.close();
    }
}
