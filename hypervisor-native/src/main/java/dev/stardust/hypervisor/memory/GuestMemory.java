package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.libc.OpenFlags;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;
import org.agrona.UnsafeApi;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * A guest's RAM: pages in a row, in one mapping between two guards that nothing may touch, and the regions of guest-physical
 * addresses where the guest sees them, one after the other. Whoever copies, compares or stores RAM takes the row and knows
 * a page by its number there; whoever works for the guest takes guest-physical addresses.
 *
 * <p>Every access by such an address is checked: outside RAM it throws {@link GuestFaultException} and touches nothing.
 * Every write through this class marks its pages in {@link #deviceDirty()}, since the kernel's dirty log does not see what
 * this process writes. Values are little-endian. Whoever closes it has stopped all users first.
 */
public final class GuestMemory implements AutoCloseable {
    /** Bytes before and after RAM that fault when touched. */
    public static final int GUARD_BYTES = 64 << 10;

    /** What the kernel calls the file that RAM is in. */
    static final String FILE_NAME = "stardust-guest";

    /** {@code whence} of lseek(2). */
    private static final int SEEK_END = 2;

    private final MappedMemory mapping;
    private final long address;
    private final DirtyBitmap deviceDirty;
    private volatile Backing backing;

    /** Replaced as a whole when it changes; none once closed. */
    private volatile MemoryRegion[] regions;

    private volatile Arrival arrival;

    private GuestMemory(MappedMemory mapping, MemoryLayout layout, Backing backing) {
        this.mapping = mapping;
        this.backing = backing;
        address = mapping.address() + GUARD_BYTES;
        regions = layout.regions(address);
        deviceDirty = DirtyBitmap.forBytes(layout.sizeBytes());
    }

    /** Zeroed RAM of its own where a machine of ours has it. */
    public static GuestMemory create(long sizeBytes) {
        return create(MemoryLayout.of(sizeBytes));
    }

    /** Zeroed RAM of its own. */
    public static GuestMemory create(MemoryLayout layout) {
        return create(layout, DirtyBitmap.forBytes(layout.sizeBytes()));
    }

    private static GuestMemory create(MemoryLayout layout, DirtyBitmap begun) {
        int fd = Libc.memoryFile(FILE_NAME, layout.sizeBytes());
        try {
            MappedMemory mapping = mapped(fd, layout.sizeBytes(), MappedMemory::overlayShared);
            return new GuestMemory(mapping, layout, new FileBacking(fd, layout.sizeBytes(), begun));
        } catch (RuntimeException e) {
            Libc.C.close(fd);
            throw e;
        }
    }

    /**
     * RAM that starts as a file and keeps what is written to itself.
     *
     * @param base a file of exactly as many bytes, which must not change afterwards
     * @throws IOException if it cannot be read or has another size
     */
    public static GuestMemory fromBase(Path base, MemoryLayout layout) throws IOException {
        long sizeBytes = layout.sizeBytes();
        long found = Files.size(base);
        if (found != sizeBytes) {
            throw new IOException(base + " has " + found + " bytes, but the VM has " + sizeBytes
                    + " bytes of memory; a VM needs exactly the memory of its base");
        }
        int fd = Libc.open(base.toString(), OpenFlags.READ_ONLY);
        try {
            MappedMemory mapping = mapped(fd, sizeBytes, MappedMemory::overlayCopyOnWrite);
            return new GuestMemory(
                    mapping, layout, new BaseBacking(mapping, GUARD_BYTES, sizeBytes, DirtyBitmap.forBytes(sizeBytes)));
        } finally {
            Libc.C.close(fd);
        }
    }

    /**
     * RAM of its own that starts as a copy of a file.
     *
     * @throws IOException if it cannot be read or has not exactly as many bytes
     */
    public static GuestMemory copyOf(Path file, MemoryLayout layout) throws IOException {
        try (GuestMemory from = fromBase(file, layout)) {
            DirtyBitmap data = DirtyBitmap.forBytes(layout.sizeBytes());
            int fd = Libc.open(file.toString(), OpenFlags.READ_ONLY);
            try {
                TouchedPages.ofFile(fd, layout.sizeBytes(), data);
            } finally {
                Libc.C.close(fd);
            }
            GuestMemory memory = create(layout, data);
            data.forEachRun((first, count) -> UnsafeApi.copyMemory(
                    from.address + (first << DirtyBitmap.PAGE_SHIFT),
                    memory.address + (first << DirtyBitmap.PAGE_SHIFT),
                    count << DirtyBitmap.PAGE_SHIFT));
            return memory;
        }
    }

    @FunctionalInterface
    private interface Overlay {
        void map(MappedMemory over, long at, long length, int fd);
    }

    private static MappedMemory mapped(int fd, long sizeBytes, Overlay overlay) {
        MappedMemory mapping = MappedMemory.reserved(sizeBytes + 2L * GUARD_BYTES);
        try {
            overlay.map(mapping, GUARD_BYTES, sizeBytes, fd);
            return mapping;
        } catch (RuntimeException e) {
            mapping.close();
            throw e;
        }
    }

    /**
     * RAM of its own that nobody has used or shares becomes what a file has, without a copy, and keeps what is written to itself. For
     * {@link #addTouched} it still started as zeros.
     *
     * @param fd stays the caller's; the file must not change afterwards
     * @throws IllegalArgumentException if it has another size
     */
    public void beginAs(int fd) {
        long sizeBytes = sizeBytes();
        long found = Libc.check(Libc.C.lseek(fd, 0, SEEK_END), "finding the size of a guest's memory");
        if (found != sizeBytes || backing.file() < 0) {
            throw new IllegalArgumentException(
                    "RAM of " + sizeBytes + " bytes, or a clone's, cannot begin as a file of " + found);
        }
        DirtyBitmap data = DirtyBitmap.forBytes(sizeBytes);
        TouchedPages.ofFile(fd, sizeBytes, data);
        mapping.overlayCopyOnWrite(GUARD_BYTES, sizeBytes, fd);
        Backing before = backing;
        backing = new BaseBacking(mapping, GUARD_BYTES, sizeBytes, data);
        before.close();
    }

    /** Its base is not all there yet; that is closed with this. */
    public void arrivesBy(Arrival bringer) {
        arrival = bringer;
    }

    /** Size of all RAM; zero once closed. */
    public long sizeBytes() {
        long sum = 0;
        for (MemoryRegion region : regions) {
            sum += region.sizeBytes();
        }
        return sum;
    }

    /** Where the row of pages begins in this process. */
    public long address() {
        return address;
    }

    /** Where the guest sees them, in the order of the row and of guest-physical addresses. */
    public List<MemoryRegion> regions() {
        return List.of(regions);
    }

    /** Bytes from guest-physical address 0 on without a gap: a guest finds there what it starts with. */
    public long lowBytes() {
        return regions[0].sizeBytes();
    }

    /** A path by which another process of this user shares it while this one lives, or null if it cannot be shared. */
    public String path() {
        return backing.path();
    }

    /** The file that it is in from its start on, as a descriptor that stays this object's, or -1 if it is in none that can be shared. */
    public int file() {
        return backing.file();
    }

    /** Pages that this process wrote on the guest's behalf. */
    public DirtyBitmap deviceDirty() {
        return deviceDirty;
    }

    /**
     * Adds every page that may hold something else than RAM started with, zeros or the base, and touches none. A page
     * that is written meanwhile may be missing: have the writes logged before.
     */
    public void addTouched(DirtyBitmap into) {
        backing.addTouched(into);
    }

    /**
     * Gives the memory of the whole pages in a range back to the host, because the guest does not need their content.
     * They read as zeros afterwards, until they are written again, and are marked dirty; where giving back would cost
     * more than it gives, nothing changes. Who goes on using the pages only brings the memory back.
     *
     * @return bytes given back, or 0
     * @throws GuestFaultException if the range is not in RAM
     */
    public long discard(long guestAddress, long length) {
        return giveBack(guestAddress, length, true);
    }

    /**
     * Like {@link #discard}, for a guest that does not rely on zeros: the pages may read as in the base afterwards. Unlike
     * {@code discard}, this also frees small and scattered ranges of a clone.
     *
     * @return bytes given back, or 0
     * @throws GuestFaultException if the range is not in RAM
     */
    public long release(long guestAddress, long length) {
        return giveBack(guestAddress, length, false);
    }

    private long giveBack(long guestAddress, long length, boolean needsZeros) {
        long at = checkedAddress(guestAddress, length) - address;
        long pageMask = -DirtyBitmap.PAGE_SIZE;
        long from = (at + DirtyBitmap.PAGE_SIZE - 1) & pageMask;
        long bytes = ((at + length) & pageMask) - from;
        // What arrives later would replace what the guest has written there since.
        if (bytes <= 0 || (arrival != null && !arrival.isWhole())) {
            return 0;
        }
        if (!needsZeros) {
            backing.release(from, bytes);
        } else if (!backing.discard(from, bytes)) {
            return 0;
        }
        deviceDirty.setBytes(from, bytes);
        return bytes;
    }

    /** Whether a range, whatever its values, lies in one region; an empty one may lie at its end. */
    public boolean contains(long guestAddress, long length) {
        for (MemoryRegion region : regions) {
            if (region.contains(guestAddress, length)) {
                return true;
            }
        }
        return false;
    }

    /**
     * The native address of a range, for handing it to a native call. Who writes there calls {@link #markDirty} after.
     *
     * @throws GuestFaultException if the range is not in RAM
     */
    public long checkedAddress(long guestAddress, long length) {
        for (MemoryRegion region : regions) {
            if (region.contains(guestAddress, length)) {
                return region.address() + (guestAddress - region.guestAddress());
            }
        }
        throw new GuestFaultException(guestAddress, length, sizeBytes());
    }

    /** Notes that a range was written; called after the write, so that whoever takes the note sees the bytes. */
    public void markDirty(long guestAddress, long length) {
        deviceDirty.setBytes(checkedAddress(guestAddress, length) - address, length);
    }

    public int getU8(long guestAddress) {
        return UnsafeApi.getByte(checkedAddress(guestAddress, 1)) & 0xff;
    }

    public int getU16(long guestAddress) {
        return UnsafeApi.getShort(checkedAddress(guestAddress, Short.BYTES)) & 0xffff;
    }

    public long getU32(long guestAddress) {
        return UnsafeApi.getInt(checkedAddress(guestAddress, Integer.BYTES)) & 0xffff_ffffL;
    }

    /** All 64 bits, to be taken as unsigned. */
    public long getU64(long guestAddress) {
        return UnsafeApi.getLong(checkedAddress(guestAddress, Long.BYTES));
    }

    /** Reads 16 bits; later reads are not done before it. The address must be even. */
    public int getU16Acquire(long guestAddress) {
        return UnsafeApi.getShortAcquire(null, checkedAddress(guestAddress, Short.BYTES)) & 0xffff;
    }

    public void putU8(long guestAddress, int value) {
        UnsafeApi.putByte(checkedAddress(guestAddress, 1), (byte) value);
        markDirty(guestAddress, 1);
    }

    public void putU16(long guestAddress, int value) {
        UnsafeApi.putShort(checkedAddress(guestAddress, Short.BYTES), (short) value);
        markDirty(guestAddress, Short.BYTES);
    }

    public void putU32(long guestAddress, long value) {
        UnsafeApi.putInt(checkedAddress(guestAddress, Integer.BYTES), (int) value);
        markDirty(guestAddress, Integer.BYTES);
    }

    public void putU64(long guestAddress, long value) {
        UnsafeApi.putLong(checkedAddress(guestAddress, Long.BYTES), value);
        markDirty(guestAddress, Long.BYTES);
    }

    /** Writes 16 bits; earlier writes are seen before it. The address must be even. */
    public void putU16Release(long guestAddress, int value) {
        UnsafeApi.putShortRelease(null, checkedAddress(guestAddress, Short.BYTES), (short) value);
        markDirty(guestAddress, Short.BYTES);
    }

    /** Copies guest memory into the whole array. */
    public void read(long guestAddress, byte[] into) {
        new UnsafeBuffer(checkedAddress(guestAddress, into.length), into.length).getBytes(0, into);
    }

    /** Copies guest memory into a buffer. */
    public void read(long guestAddress, MutableDirectBuffer into, int offset, int length) {
        into.boundsCheck(offset, length);
        long from = checkedAddress(guestAddress, length);
        UnsafeApi.copyMemory(null, from, into.byteArray(), into.addressOffset() + offset, length);
    }

    /** Copies the whole array into guest memory. */
    public void write(long guestAddress, byte[] from) {
        new UnsafeBuffer(checkedAddress(guestAddress, from.length), from.length).putBytes(0, from);
        markDirty(guestAddress, from.length);
    }

    /** Copies a buffer into guest memory. */
    public void write(long guestAddress, DirectBuffer from, int offset, int length) {
        from.boundsCheck(offset, length);
        long to = checkedAddress(guestAddress, length);
        UnsafeApi.copyMemory(from.byteArray(), from.addressOffset() + offset, null, to, length);
        markDirty(guestAddress, length);
    }

    @Override
    public void close() {
        regions = new MemoryRegion[0];
        if (arrival != null) {
            arrival.close();
        }
        mapping.close();
        backing.close();
    }

    /** RAM that started as a base shows that again, and takes no memory; other RAM stays as it is. */
    public void revert() {
        if (backing instanceof BaseBacking) {
            mapping.drop(GUARD_BYTES, sizeBytes());
        }
    }
}
