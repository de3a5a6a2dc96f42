package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.libc.Libc;

/** Guest RAM that is stored in its own memory file (memfd). Discarding a page punches a hole in the file. */
final class FileBacking implements Backing {
    /** Flags of fallocate(2), from {@code linux/falloc.h}. */
    private static final int KEEP_SIZE = 1;

    private static final int PUNCH_HOLE = 2;

    private final int fd;
    private final long sizeBytes;
    private final DirtyBitmap initiallyTouched;

    /**
     * Takes ownership of the descriptor.
     *
     * @param begun the pages with initial content. They always count as touched, because discarding one changes its
     *     content but leaves a hole
     */
    FileBacking(int fd, long sizeBytes, DirtyBitmap begun) {
        this.fd = fd;
        this.sizeBytes = sizeBytes;
        this.initiallyTouched = begun;
    }

    @Override
    public boolean discard(long at, long length) {
        Libc.check(
                Libc.C.fallocate(fd, PUNCH_HOLE | KEEP_SIZE, at, length),
                "freeing " + length + " bytes of guest memory");
        return true;
    }

    @Override
    public void addTouched(DirtyBitmap into) {
        TouchedPages.ofFile(fd, sizeBytes, into);
        initiallyTouched.orInto(into);
    }

    @Override
    public int file() {
        return fd;
    }

    @Override
    public String path() {
        return "/proc/" + Libc.C.getpid() + "/fd/" + fd;
    }

    @Override
    public void close() {
        Libc.C.close(fd);
    }
}
