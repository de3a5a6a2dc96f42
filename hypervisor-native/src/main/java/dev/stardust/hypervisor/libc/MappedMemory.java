package dev.stardust.hypervisor.libc;

import org.agrona.UnsafeApi;

/** An off-heap memory mapping of any size, created with mmap(2). Its addresses must not be used after it is closed. */
public final class MappedMemory implements AutoCloseable {
    /** A page of x86-64, in bytes. */
    public static final int PAGE_SIZE = 4096;

    private static final long HUGE_PAGE_SIZE = 2 << 20;
    private static final long SYS_MMAP = 9;
    private static final int PROT_NONE = 0;
    private static final int PROT_READ = 1;
    private static final int PROT_WRITE = 2;
    private static final int MAP_SHARED = 1;
    private static final int MAP_PRIVATE = 2;
    private static final int MAP_FIXED = 0x10;
    private static final int MAP_ANONYMOUS = 0x20;
    private static final int MAP_NORESERVE = 0x4000;
    private static final int MADV_WILLNEED = 3;
    private static final int MADV_DONTNEED = 4;
    private static final int MADV_MERGEABLE = 12;
    private static final int MADV_HUGEPAGE = 14;
    private static final int MADV_NOHUGEPAGE = 15;

    private final long address;
    private final long length;
    private boolean closed;
    private volatile boolean mergeable;

    /** The JVM allocation on systems without mmap, otherwise 0. */
    private long allocation;

    private MappedMemory(long address, long length) {
        this.address = address;
        this.length = length;
    }

    /** Maps zeroed private memory. */
    public static MappedMemory anonymous(long length) {
        if (!HostSystem.IS_LINUX) {
            return allocated(length);
        }
        return map(length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    }

    private static MappedMemory allocated(long length) {
        long allocation = UnsafeApi.allocateMemory(length + PAGE_SIZE);
        MappedMemory memory = new MappedMemory((allocation + PAGE_SIZE - 1) & -PAGE_SIZE, length);
        UnsafeApi.setMemory(memory.address, length, (byte) 0);
        memory.allocation = allocation;
        return memory;
    }

    /** Maps a file as shared and writable. */
    public static MappedMemory shared(int fd, long length) {
        return map(length, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    }

    /** Maps a file as shared and read-only. */
    public static MappedMemory readOnly(int fd, long length) {
        return map(length, PROT_READ, MAP_SHARED, fd, 0);
    }

    /** Maps a file copy-on-write. */
    public static MappedMemory copyOnWrite(int fd, long length) {
        return map(length, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_NORESERVE, fd, 0);
    }

    /** Maps part of a file read-only. The offset must be a multiple of the page size. */
    public static MappedMemory readOnly(int fd, long offset, long length) {
        return map(length, PROT_READ, MAP_SHARED, fd, offset);
    }

    /** Reserves inaccessible address space, for later overlays. */
    public static MappedMemory reserved(long length) {
        return map(length, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    }

    /** Like {@link #reserved}, with a huge page boundary at offset {@code at}. */
    public static MappedMemory reservedAligned(long length, long at) {
        long start = reserved(length + HUGE_PAGE_SIZE).address;
        long head = -(start + at) & (HUGE_PAGE_SIZE - 1);
        if (head > 0) {
            new MappedMemory(start, head).close();
        }
        new MappedMemory((start + head + length + PAGE_SIZE - 1) & -PAGE_SIZE, HUGE_PAGE_SIZE - head).close();
        return new MappedMemory(start + head, length);
    }

    /** Requests transparent huge pages, which the host's settings may deny. */
    public void preferHugePages(long at, long bytes) {
        checkPart(at, bytes);
        var unused = Libc.C.madvise(address + at, bytes, MADV_HUGEPAGE); // Fails only on a kernel that has none.
    }

    /** Replaces part of this mapping with a shared mapping of a file. It is unmapped when this mapping is closed. */
    public void overlayShared(long at, long length, int fd) {
        overlay(at, length, MAP_SHARED, fd);
    }

    /** Like {@link #overlayShared}, but copy-on-write, so the file does not change. */
    public void overlayCopyOnWrite(long at, long length, int fd) {
        overlay(at, length, MAP_PRIVATE | MAP_NORESERVE, fd);
    }

    /** Replaces part of this mapping with zeroed private memory. */
    public void overlayAnonymous(long at, long length) {
        overlay(at, length, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1);
    }

    /** Replaces part of this mapping with a shared, read-only part of a file, or with zeros if {@code fd} is -1. */
    public void overlayReadOnly(long at, long bytes, int fd, long offset) {
        checkPart(at, bytes);
        mmap(
                address + at,
                bytes,
                PROT_READ,
                (fd < 0 ? MAP_PRIVATE | MAP_ANONYMOUS : MAP_SHARED) | MAP_FIXED,
                fd,
                offset);
    }

    private void overlay(long at, long bytes, int flags, int fd) {
        checkPart(at, bytes);
        mmap(address + at, bytes, PROT_READ | PROT_WRITE, flags | MAP_FIXED, fd, 0);
        if (mergeable) {
            allowMerging(at, bytes);
        }
    }

    /** Lets KSM merge the private pages of a range and of all later overlays. */
    public void allowMerging(long at, long bytes) {
        checkPart(at, bytes);
        mergeable = true;
        Libc.check(Libc.C.madvise(address + at, bytes, MADV_MERGEABLE), "marking memory for KSM");
        // KSM would split huge pages again. This fails only on a kernel that has none.
        var unused = Libc.C.madvise(address + at, bytes, MADV_NOHUGEPAGE);
    }

    /** Frees the private pages of a range. Anonymous memory reads as zeros afterwards. */
    public void drop(long at, long bytes) {
        checkPart(at, bytes);
        Libc.check(Libc.C.madvise(address + at, bytes, MADV_DONTNEED), "madvise");
    }

    /** Starts to read a range of a mapped file into the page cache. */
    public void readAhead(long at, long bytes) {
        checkPart(at, bytes);
        long step = 128 << 10; // One call reads no more than the device's read-ahead size, and this is its default.
        for (long from = at & -PAGE_SIZE; from < at + bytes; from += step) {
            Libc.check(Libc.C.madvise(address + from, Math.min(step, at + bytes - from), MADV_WILLNEED), "madvise");
        }
    }

    private void checkPart(long at, long bytes) {
        if (at < 0 || bytes <= 0 || bytes > length - at) {
            throw new IllegalArgumentException("the range of " + bytes + " bytes at offset " + at
                    + " is outside a mapping of " + length + " bytes");
        }
    }

    private static MappedMemory map(long length, int protection, int flags, int fd, long offset) {
        if (length <= 0) {
            throw new IllegalArgumentException("cannot map " + length + " bytes");
        }
        return new MappedMemory(mmap(0, length, protection, flags, fd, offset), length);
    }

    private static long mmap(long at, long length, int protection, int flags, int fd, long offset) {
        return Libc.check(
                Libc.C.syscall(SYS_MMAP, at, length, protection, flags, fd, offset), "mmap of " + length + " bytes");
    }

    /** The first byte's address. */
    public long address() {
        return address;
    }

    /** Length in bytes. */
    public long length() {
        return length;
    }

    @Override
    public synchronized void close() {
        if (!closed) {
            closed = true;
            if (allocation == 0) {
                Libc.check(Libc.C.munmap(address, length), "munmap");
            } else {
                UnsafeApi.freeMemory(allocation);
            }
        }
    }
}
