package dev.stardust.hypervisor.libc;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;

/** Controls the Linux page cache of a file. */
public final class PageCache {
    private static final int SYS_FADVISE64 = 221;
    private static final int POSIX_FADV_DONTNEED = 4;
    private static final int SYS_FSTATFS = 138;
    private static final int STATFS_BYTES = 120;
    private static final int TMPFS_MAGIC = 0x01021994;
    private static final int RAMFS_MAGIC = 0x858458f6;

    private PageCache() {}

    /** Returns false if the page cache is the only storage of the file system that holds a file or directory. */
    public static boolean isDroppable(Path path) {
        ByteBuffer status = ByteBuffer.allocateDirect(STATFS_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        int fd = Libc.open(path.toString(), OpenFlags.READ_ONLY);
        try {
            if (Libc.C.syscall(SYS_FSTATFS, fd, Libc.address(status), 0, 0, 0, 0) < 0) {
                throw new NativeException("inspecting the file system of " + path, Libc.errno());
            }
        } finally {
            Libc.C.close(fd);
        }
        return status.getInt(0) != TMPFS_MAGIC && status.getInt(0) != RAMFS_MAGIC;
    }

    /** Frees the cached pages of a file that are clean and that no process maps. */
    public static void dropUnmapped(Path file) {
        int fd = Libc.open(file.toString(), OpenFlags.READ_ONLY);
        try {
            Libc.C.syscall(SYS_FADVISE64, fd, 0, 0, POSIX_FADV_DONTNEED, 0, 0);
        } finally {
            Libc.C.close(fd);
        }
    }
}
