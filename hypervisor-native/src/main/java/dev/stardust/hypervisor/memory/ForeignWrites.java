package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.OpenFlags;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/**
 * Tracks the pages that another process writes. It write-protects them through that process's userfaultfd in
 * asynchronous mode, where a write only clears the protection and does not block. Requires Linux 6.7; see
 * PAGEMAP_SCAN(2const). Not thread-safe.
 */
public final class ForeignWrites implements AutoCloseable {
    private static final long UFFDIO_REGISTER = 0xC020_AA00L;
    private static final long UFFDIO_UNREGISTER = 0x8010_AA01L;
    private static final long UFFDIO_WRITEPROTECT = 0xC018_AA06L;
    private static final long PAGEMAP_SCAN = 0xC060_6610L;

    private static final long REGISTER_MODE_WP = 2;
    private static final long WRITEPROTECT_MODE_WP = 1;

    /** PM_SCAN_WP_MATCHING and PM_SCAN_CHECK_WPASYNC. */
    private static final long PROTECT_OR_FAIL = 3;

    private static final long WRITTEN = 1 << 1;
    private static final long OF_FILE = 1 << 2;
    private static final long PRESENT = 1 << 3;
    private static final long SWAPPED = 1 << 4;

    private static final int SCAN_BYTES = 96;
    private static final int WALK_END_AT = 32;
    private static final int REGION_BYTES = 24;
    private static final int REGIONS = 512;

    private final int faults;
    private final long address;
    private final long sizeBytes;
    private final boolean shared;
    private final int pageMap;
    private boolean registered;
    private final ByteBuffer argument = ByteBuffer.allocateDirect(SCAN_BYTES).order(ByteOrder.LITTLE_ENDIAN);
    private final ByteBuffer regions =
            ByteBuffer.allocateDirect(REGIONS * REGION_BYTES).order(ByteOrder.LITTLE_ENDIAN);

    /**
     * Starts tracking writes. For a private mapping, the first collection includes all pages of which the process has a
     * private copy.
     *
     * @param faults the process's userfaultfd, with UFFD_FEATURE_WP_ASYNC; the caller keeps ownership
     * @param shared whether the mapping at that address is shared
     * @throws NativeException if the kernel refuses, for example because the mapping is registered with another
     *     userfaultfd
     */
    public ForeignWrites(long pid, int faults, long address, long sizeBytes, boolean shared) {
        this.faults = faults;
        this.address = address;
        this.sizeBytes = sizeBytes;
        this.shared = shared;
        pageMap = Libc.open("/proc/" + pid + "/pagemap", OpenFlags.READ_ONLY);
        try {
            Libc.check(
                    ioctl(faults, UFFDIO_REGISTER, address, sizeBytes, REGISTER_MODE_WP),
                    "registering guest memory for dirty page tracking");
            registered = true;
            if (shared) {
                // Protect unmapped pages too, because a page can be unmapped after it was written.
                Libc.check(
                        ioctl(faults, UFFDIO_WRITEPROTECT, address, sizeBytes, WRITEPROTECT_MODE_WP),
                        "write-protecting guest memory");
            }
        } catch (NativeException e) {
            close();
            throw e;
        }
    }

    /** Returns the ioctl numbers that this class uses. */
    public static long[] ioctls() {
        return new long[] {UFFDIO_REGISTER, UFFDIO_UNREGISTER, UFFDIO_WRITEPROTECT, PAGEMAP_SCAN};
    }

    /**
     * Adds the pages that were written since the last call. A concurrent write is reported by this call or the next.
     */
    public void collect(DirtyBitmap into) {
        collect(into, 0, sizeBytes);
    }

    /** Like {@link #collect(DirtyBitmap)}, for a part of the mapping. */
    public void collect(DirtyBitmap into, long offset, long bytes) {
        long end = address + Math.min(sizeBytes, offset + bytes);
        long inverted = shared ? 0 : OF_FILE;
        long anyOf = shared ? 0 : PRESENT | SWAPPED;
        for (long from = address + offset; from < end; from = argument.getLong(WALK_END_AT)) {
            int found = Libc.check(
                    ioctl(
                            pageMap,
                            PAGEMAP_SCAN,
                            SCAN_BYTES,
                            PROTECT_OR_FAIL,
                            from,
                            end,
                            0,
                            Libc.address(regions),
                            REGIONS,
                            0,
                            inverted,
                            WRITTEN | inverted,
                            anyOf,
                            WRITTEN),
                    "scanning for dirty pages");
            for (int i = 0; i < found; i++) {
                long first = regions.getLong(i * REGION_BYTES);
                into.setBytes(first - address, regions.getLong(i * REGION_BYTES + Long.BYTES) - first);
            }
        }
    }

    private int ioctl(int fd, long request, long... fields) {
        argument.clear().asLongBuffer().put(fields);
        return Libc.C.ioctl(fd, request, Libc.address(argument));
    }

    /** Stops tracking, so that the process can write at full speed again. */
    @Override
    public void close() {
        // Without this check, some kernels would unregister the mapping from another userfaultfd that owns it.
        if (registered) {
            var unused = ioctl(faults, UFFDIO_UNREGISTER, address, sizeBytes);
        }
        Libc.C.close(pageMap);
    }
}
