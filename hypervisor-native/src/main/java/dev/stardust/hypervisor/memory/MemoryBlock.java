package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * One part of a guest's memory, with its own kind, backing and page numbers. The host sees it as a contiguous mapping
 * between two guard areas, and the guest as one or more regions.
 */
public final class MemoryBlock implements AutoCloseable {
    /** What happens to the content of a block when the guest reboots. */
    public enum Kind {
        VOLATILE,
        PERSISTENT
    }

    final MappedMemory mapping;
    final MemoryRegion[] regions;
    volatile Backing backing;

    /** Null if the block has no virtio-mem regions. */
    final PluggedBlocks plugged;

    private final Kind kind;
    private final DirtyBitmap deviceDirty;
    private final AtomicInteger users = new AtomicInteger(1);

    MemoryBlock(Kind kind, MappedMemory mapping, Backing backing, MemoryRegion... regions) {
        this.kind = kind;
        this.mapping = mapping;
        this.backing = backing;
        this.regions = regions;
        MemoryRegion last = regions[regions.length - 1];
        plugged = last.kind() == MemoryRegion.Kind.HOTPLUG ? new PluggedBlocks(last) : null;
        deviceDirty = DirtyBitmap.forBytes(sizeBytes());
    }

    /** Creates a zeroed block of one region in a new memory file. */
    public static MemoryBlock create(Kind kind, long guestAddress, long sizeBytes) {
        if (guestAddress < 0 || sizeBytes <= 0 || (guestAddress | sizeBytes) % DirtyBitmap.PAGE_SIZE != 0) {
            throw new IllegalArgumentException("cannot create " + sizeBytes + " bytes of memory at address "
                    + guestAddress + ": memory consists of whole 4 KiB pages");
        }
        int fd = Libc.memoryFile(fileName(guestAddress), sizeBytes);
        try {
            MappedMemory mapping = GuestMemory.mapped(fd, sizeBytes, MappedMemory::overlayShared);
            return new MemoryBlock(
                    kind,
                    mapping,
                    new FileBacking(fd, sizeBytes, DirtyBitmap.forBytes(sizeBytes)),
                    new MemoryRegion(
                            MemoryRegion.Kind.RAM,
                            guestAddress,
                            sizeBytes,
                            mapping.address() + GuestMemory.GUARD_BYTES));
        } catch (RuntimeException e) {
            Libc.C.close(fd);
            throw e;
        }
    }

    private static String fileName(long guestAddress) {
        return GuestMemory.FILE_NAME + "-" + Long.toHexString(guestAddress);
    }

    public Kind kind() {
        return kind;
    }

    public List<MemoryRegion> regions() {
        return List.of(regions);
    }

    /** Returns the guest-physical address of the first region. */
    public long guestAddress() {
        return regions[0].guestAddress();
    }

    /** Returns the start of the mapping in this process. */
    public long address() {
        return regions[0].address();
    }

    /** Returns the address at which another process has mapped a block from {@link #create}. */
    public long addressIn(long pid) throws IOException {
        return ForeignPages.find(pid, "/memfd:" + fileName(guestAddress()) + " (deleted)");
    }

    public long sizeBytes() {
        return mapping.length() - 2L * GuestMemory.GUARD_BYTES;
    }

    /** See {@link GuestMemory#file}. */
    public int file() {
        return backing.file();
    }

    /** See {@link GuestMemory#path}. */
    public String path() {
        return backing.path();
    }

    /** Returns the pages that this process wrote on the guest's behalf. */
    public DirtyBitmap deviceDirty() {
        return deviceDirty;
    }

    /** See {@link GuestMemory#addTouched}. */
    public void addTouched(DirtyBitmap into) {
        backing.addTouched(into);
    }

    /** Frees the pages at a byte offset, which then read as zeros and are dirty. Returns false if nothing was freed. */
    public boolean discard(long offset, long bytes) {
        boolean freed = backing.discard(offset, bytes);
        if (freed) {
            deviceDirty.setBytes(offset, bytes);
        }
        return freed;
    }

    /** Returns the host address of a guest range, or 0 if it is unplugged or not within one region of this block. */
    long translate(long guestAddress, long length) {
        for (MemoryRegion region : regions) {
            if (region.contains(guestAddress, length)
                    && (region.kind() != MemoryRegion.Kind.HOTPLUG
                            || plugged.bytesIn(guestAddress, length) == length)) {
                return region.address() + (guestAddress - region.guestAddress());
            }
        }
        return 0;
    }

    /** See {@link GuestMemory#pin}. */
    Runnable pin() {
        users.incrementAndGet();
        return this::unmapIfUnused;
    }

    private void unmapIfUnused() {
        if (users.decrementAndGet() == 0) {
            mapping.close();
        }
    }

    @Override
    public void close() {
        unmapIfUnused();
        backing.close();
    }
}
