package dev.stardust.vm.disk;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.GuestMemory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.LongStream;

/** Makes a new file the same as a guest's RAM, round by round: what the file has already is not written, and zero pages stay holes. */
final class MemoryCopy implements AutoCloseable {
    /** So many pages are one processor's at a time. */
    private static final int PIECE = 256;

    private static final NativeBuffer ZERO_PAGE = new NativeBuffer(DirtyBitmap.PAGE_SIZE);

    private final GuestMemory memory;
    private final int fd;
    private final MappedMemory there;
    private final DirtyBitmap written;
    private final AtomicReference<IOException> failure = new AtomicReference<>();

    MemoryCopy(Path file, GuestMemory memory) throws IOException {
        this.memory = memory;
        written = DirtyBitmap.forBytes(memory.sizeBytes());
        Files.deleteIfExists(file);
        fd = Libc.open(file.toString(), OpenFlags.READ_WRITE | OpenFlags.CREATE);
        try {
            Libc.check(Libc.C.ftruncate(fd, memory.sizeBytes()), "setting the size of " + file);
            there = MappedMemory.readOnly(fd, memory.sizeBytes());
        } catch (RuntimeException e) {
            Libc.C.close(fd);
            throw e;
        }
    }

    /** Copies these pages by all processors: the guest may stand still meanwhile. Nothing is left running when it fails. */
    void copy(DirtyBitmap pages) throws IOException {
        LongStream.range(0, (pages.pages() + PIECE - 1) / PIECE)
                .parallel()
                .filter(piece -> failure.get() == null)
                .forEach(piece -> copy(pages, piece * PIECE, Math.min(pages.pages(), (piece + 1) * PIECE)));
        if (failure.get() != null) {
            throw failure.get();
        }
    }

    private void copy(DirtyBitmap pages, long from, long end) {
        for (long page = from; page < end; page++) {
            long first = page;
            while (page < end && pages.get(page) && differs(page)) {
                page++;
            }
            if (page > first) {
                write(first, page - first);
            }
        }
    }

    /** To look at a hole of the file would take a page of memory. */
    private boolean differs(long page) {
        long at = page << DirtyBitmap.PAGE_SHIFT;
        long has = written.get(page) ? there.address() + at : ZERO_PAGE.address();
        return Libc.C.memcmp(memory.address() + at, has, DirtyBitmap.PAGE_SIZE) != 0;
    }

    /** Not through the mapping, where a full disk would be a signal. */
    private void write(long first, long count) {
        long at = first << DirtyBitmap.PAGE_SHIFT;
        long bytes = count << DirtyBitmap.PAGE_SHIFT;
        written.setRange(first, count);
        if (Libc.C.pwrite(fd, memory.address() + at, bytes, at) != bytes) {
            fail("its memory could not be written in full: is the disk full?");
        }
    }

    /** Adds the pages that the file has. */
    void addWritten(DirtyBitmap pages) {
        written.orInto(pages);
    }

    /** Ends a round that is under way soon, and lets all later ones fail; for any thread. */
    void fail(String why) {
        failure.compareAndSet(null, new IOException(why));
    }

    @Override
    public void close() {
        there.close();
        Libc.C.close(fd);
    }
}
