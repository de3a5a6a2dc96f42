package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.libc.OpenFlags;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import org.agrona.DirectBuffer;
import org.agrona.MutableDirectBuffer;
import org.agrona.UnsafeApi;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * A guest's memory: a list of {@link MemoryBlock}s. The first block is the RAM that the guest boots with, and more can
 * be added while it runs. Device emulation uses guest-physical addresses, which reach every block. All other methods
 * refer to the boot RAM, whose pages are numbered by their position in its host mapping.
 *
 * <p>Every access by guest-physical address is bounds-checked. An access outside RAM throws {@link GuestFaultException}
 * and has no effect. Every write through this class marks its pages in {@link #deviceDirty()}, because the kernel's
 * dirty log does not see this process's writes. Values are little-endian. All users must be stopped before the memory
 * is closed.
 */
public final class GuestMemory implements AutoCloseable {
    /** The size of the inaccessible guard areas before and after RAM. */
    public static final int GUARD_BYTES = 64 << 10;

    /** The name of the memory file (memfd) that holds RAM. */
    static final String FILE_NAME = "stardust-guest";

    /** {@code whence} of lseek(2). */
    private static final int SEEK_END = 2;

    private final MemoryBlock ram;
    private final long address;

    /** Empty after close. The array is replaced, never modified. */
    private volatile MemoryBlock[] blocks;

    /** The regions of the {@link SharedWindow}s. The array is replaced, never modified. */
    private volatile MemoryRegion[] windows = {};

    private volatile Arrival arrival;

    private GuestMemory(MappedMemory mapping, MemoryLayout layout, Backing backing) {

        address = mapping.address() + GUARD_BYTES;
        ram = new MemoryBlock(MemoryBlock.Kind.VOLATILE, mapping, backing, layout.regions(address));
        blocks = new MemoryBlock[] {ram};
    }

    /** Creates zeroed RAM with the layout of Stardust's own hypervisor. */
    public static GuestMemory create(long sizeBytes) {
        return create(MemoryLayout.of(sizeBytes));
    }

    /** Creates zeroed RAM in a new memory file. */
    public static GuestMemory create(MemoryLayout layout) {
        return create(layout, DirtyBitmap.forBytes(layout.sizeBytes()));
    }

    private static GuestMemory create(MemoryLayout layout, DirtyBitmap begun) {
        int fd = Libc.memoryFile(FILE_NAME, layout.sizeBytes());
        try {
            MappedMemory mapping = mapped(fd, layout.sizeBytes(), MappedMemory::overlayShared);
            mapping.preferHugePages(GUARD_BYTES, layout.sizeBytes());
            return new GuestMemory(mapping, layout, new FileBacking(fd, layout.sizeBytes(), begun));
        } catch (RuntimeException e) {
            Libc.C.close(fd);
            throw e;
        }
    }

    /**
     * Creates RAM as a copy-on-write mapping of a file.
     *
     * @param base a file of exactly the RAM's size, which must not change afterwards
     * @throws IOException if the file cannot be read or has a different size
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
     * Creates RAM in a new memory file and copies {@code file} into it.
     *
     * @throws IOException if the file cannot be read or has a different size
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
    interface Overlay {
        void map(MappedMemory over, long at, long length, int fd);
    }

    static MappedMemory mapped(int fd, long sizeBytes, Overlay overlay) {
        // KVM maps huge pages only if guest and host addresses are equal modulo their size.
        MappedMemory mapping = MappedMemory.reservedAligned(sizeBytes + 2L * GUARD_BYTES, GUARD_BYTES);
        try {
            overlay.map(mapping, GUARD_BYTES, sizeBytes, fd);
            return mapping;
        } catch (RuntimeException e) {
            mapping.close();
            throw e;
        }
    }

    /**
     * Replaces the content of this RAM with a copy-on-write mapping of a file, without copying. The RAM must be unused,
     * unshared and not based on another file. {@link #addTouched} still treats its initial content as zeros.
     *
     * @param fd the file, which must not change afterwards; the caller keeps ownership
     * @throws IllegalArgumentException if the file has a different size
     */
    public void beginAs(int fd) {
        long sizeBytes = sizeBytes();
        long found = Libc.check(Libc.C.lseek(fd, 0, SEEK_END), "reading the size of the guest's memory file");
        if (found != sizeBytes || ram.backing instanceof BaseBacking) {
            throw new IllegalArgumentException("cannot map a file of " + found + " bytes as guest RAM of " + sizeBytes
                    + " bytes: the sizes must match, and the VM must not be a clone");
        }
        DirtyBitmap data = DirtyBitmap.forBytes(sizeBytes);
        TouchedPages.ofFile(fd, sizeBytes, data);
        ram.mapping.overlayCopyOnWrite(GUARD_BYTES, sizeBytes, fd);
        Backing before = ram.backing;
        ram.backing = new BaseBacking(ram.mapping, GUARD_BYTES, sizeBytes, data);
        before.close();
    }

    /** Sets the lazy loader that is still loading this RAM's base. The loader is closed with the RAM. */
    public void arrivesBy(Arrival bringer) {
        arrival = bringer;
    }

    /** Closes the lazy loader. Missing pages then read as zeros, so the guest must never run again. */
    public void stopLoading() {
        if (arrival != null) {
            arrival.close();
        }
    }

    /** Returns whether the base is still being loaded lazily. No memory can be freed until it is complete. */
    public boolean isLoading() {
        return arrival != null && !arrival.isWhole();
    }

    /** Returns the state of the virtio-mem regions, or null if there are none. */
    public PluggedBlocks plugged() {
        return ram.plugged;
    }

    /** Makes whole blocks of the virtio-mem regions inaccessible to devices, and returns them to the host. */
    public void unplug(long guestAddress, long bytes) {
        long at = checkedAddress(guestAddress, bytes) - address;
        ram.plugged.set(guestAddress, bytes, false);
        if (!ram.discard(at, bytes)) {
            ram.backing.release(at, bytes);
            ram.deviceDirty().setBytes(at, bytes);
        }
    }

    /** Returns all blocks, starting with the boot RAM. */
    public List<MemoryBlock> blocks() {
        return List.of(blocks);
    }

    /** Adds a block, which must not overlap another. It is closed with this memory. */
    public synchronized void add(MemoryBlock block) {
        MemoryBlock[] more = Arrays.copyOf(blocks, blocks.length + 1);
        more[more.length - 1] = block;
        blocks = more;
    }

    public List<MemoryRegion> windows() {
        return List.of(windows);
    }

    /** Lets devices read a window. The caller keeps ownership. */
    public synchronized void addWindow(SharedWindow window) {
        windows = Stream.concat(Stream.of(windows), Stream.of(window.region())).toArray(MemoryRegion[]::new);
    }

    /** Reverses {@link #addWindow}. Requests in flight may still read the window. */
    public synchronized void removeWindow(SharedWindow window) {
        windows = Stream.of(windows)
                .filter(other -> !other.equals(window.region()))
                .toArray(MemoryRegion[]::new);
    }

    /** Size of the boot RAM and its virtio-mem regions; zero once closed. */
    public long sizeBytes() {
        return blocks.length == 0 ? 0 : ram.sizeBytes();
    }

    /** Returns the start address of the contiguous mapping in this process. */
    public long address() {
        return address;
    }

    /** Returns the regions of the boot memory map in ascending order, which is also their order in the mapping. */
    public List<MemoryRegion> regions() {
        return blocks.length == 0
                ? List.of()
                : ram.regions().stream()
                        .filter(region -> region.kind() == MemoryRegion.Kind.RAM)
                        .toList();
    }

    /** Returns the size of the contiguous RAM at guest-physical address 0, where boot data is loaded. */
    public long lowBytes() {
        return ram.regions[0].sizeBytes();
    }

    /**
     * Returns a path through which another process of this user can map the RAM while this process lives, or null if
     * the RAM cannot be shared.
     */
    public String path() {
        return ram.path();
    }

    /**
     * Returns the descriptor of the file that holds the RAM from offset 0, or -1 if the RAM cannot be shared. This
     * object keeps ownership.
     */
    public int file() {
        return ram.file();
    }

    /** Pages that this process wrote on the guest's behalf. */
    public DirtyBitmap deviceDirty() {
        return ram.deviceDirty();
    }

    /**
     * Adds every page that may differ from the RAM's initial content (zeros or the base), without accessing any page. A
     * concurrently written page may be missed, so start dirty page tracking first.
     */
    public void addTouched(DirtyBitmap into) {
        ram.addTouched(into);
    }

    /**
     * Returns the whole pages in a range to the host, because the guest no longer needs their content. The pages are
     * marked dirty and read as zeros until they are written again. If freeing them would cost more than it saves,
     * nothing changes. Accessing the pages later is safe and allocates them again.
     *
     * @return the number of bytes freed, or 0
     * @throws GuestFaultException if the range is not in RAM
     */
    public long discard(long guestAddress, long length) {
        return freeRange(guestAddress, length, true);
    }

    /**
     * Like {@link #discard}, for a guest that does not rely on zeros: the pages may read as in the base afterwards.
     * Unlike {@code discard}, this also frees small and scattered ranges of a clone.
     *
     * @return bytes given back, or 0
     * @throws GuestFaultException if the range is not in RAM
     */
    public long release(long guestAddress, long length) {
        return freeRange(guestAddress, length, false);
    }

    private long freeRange(long guestAddress, long length, boolean needsZeros) {
        MemoryBlock block = blockOf(guestAddress, length);
        long at = block.translate(guestAddress, length) - block.address();
        long pageMask = -DirtyBitmap.PAGE_SIZE;
        long from = (at + DirtyBitmap.PAGE_SIZE - 1) & pageMask;
        long bytes = ((at + length) & pageMask) - from;
        // While RAM is still loading lazily, a part mapped later would overwrite what the guest has written there
        // since.
        if (bytes <= 0 || isLoading()) {
            return 0;
        }
        if (needsZeros) {
            return block.discard(from, bytes) ? bytes : 0;
        }
        block.backing.release(from, bytes);
        block.deviceDirty().setBytes(from, bytes);
        return bytes;
    }

    /**
     * Returns whether a range lies within one region. Safe for any argument values. An empty range may lie at a
     * region's end.
     */
    public boolean contains(long guestAddress, long length) {
        for (MemoryBlock block : blocks) {
            if (block.translate(guestAddress, length) != 0) {
                return true;
            }
        }
        return false;
    }

    /**
     * Translates a guest range to a native address for use in a native call. A caller that writes to it must call
     * {@link #markDirty} afterwards.
     *
     * @throws GuestFaultException if the range is not in RAM
     */
    public long checkedAddress(long guestAddress, long length) {
        for (MemoryBlock block : blocks) {
            long translated = block.translate(guestAddress, length);
            if (translated != 0) {
                return translated;
            }
        }
        throw new GuestFaultException(guestAddress, length, sizeBytes());
    }

    /** Like {@link #contains}, but also accepts a range in a window. */
    public boolean isReadable(long guestAddress, long length) {
        return contains(guestAddress, length) || inWindow(guestAddress, length) != 0;
    }

    /** Like {@link #checkedAddress}, but also accepts a range in a window. A write there would crash the process. */
    public long readableAddress(long guestAddress, long length) {
        long translated = inWindow(guestAddress, length);
        return translated != 0 ? translated : checkedAddress(guestAddress, length);
    }

    private long inWindow(long guestAddress, long length) {
        for (MemoryRegion window : windows) {
            if (window.contains(guestAddress, length)) {
                return window.address() + (guestAddress - window.guestAddress());
            }
        }
        return 0;
    }

    private MemoryBlock blockOf(long guestAddress, long length) {
        for (MemoryBlock block : blocks) {
            if (block.translate(guestAddress, length) != 0) {
                return block;
            }
        }
        throw new GuestFaultException(guestAddress, length, sizeBytes());
    }

    /**
     * Marks a range as dirty. Call this after the write, so that the thread that collects the dirty bit sees the data.
     */
    public void markDirty(long guestAddress, long length) {
        MemoryBlock block = blockOf(guestAddress, length);
        block.deviceDirty().setBytes(block.translate(guestAddress, length) - block.address(), length);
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

    /** Reads 64 bits. Treat the result as unsigned. */
    public long getU64(long guestAddress) {
        return UnsafeApi.getLong(checkedAddress(guestAddress, Long.BYTES));
    }

    /** Reads 16 bits with acquire semantics. The address must be even. */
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

    /** Writes 16 bits with release semantics. The address must be even. */
    public void putU16Release(long guestAddress, int value) {
        UnsafeApi.putShortRelease(null, checkedAddress(guestAddress, Short.BYTES), (short) value);
        markDirty(guestAddress, Short.BYTES);
    }

    /** Copies guest memory into the whole array. */
    public void read(long guestAddress, byte[] into) {
        new UnsafeBuffer(readableAddress(guestAddress, into.length), into.length).getBytes(0, into);
    }

    /** Copies guest memory into a buffer. */
    public void read(long guestAddress, MutableDirectBuffer into, int offset, int length) {
        into.boundsCheck(offset, length);
        long from = readableAddress(guestAddress, length);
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

    /**
     * Keeps the RAM mapped at {@link #address} until the result is run, even if this object is closed before. The memory must
     * still be open, and the result must run once.
     */
    public Runnable pin() {
        return ram.pin();
    }

    @Override
    public void close() {
        List<MemoryBlock> all = blocks();
        blocks = new MemoryBlock[0];
        stopLoading();
        all.forEach(MemoryBlock::close);
    }

    /**
     * Drops all private changes of RAM that has no memory file, which frees their host memory. Other RAM is
     * unchanged.
     */
    public void revert() {
        if (ram.file() < 0) {
            ram.mapping.drop(GUARD_BYTES, sizeBytes());
        }
    }
}
