package dev.stardust.hypervisor.libc;

import java.nio.file.Path;

/** Controls the Linux page cache of a file. Internal: not part of the supported API. */
public final class PageCache {
    private static final int SYS_FADVISE64 = 221;
    private static final int POSIX_FADV_DONTNEED = 4;

    private PageCache() {}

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
