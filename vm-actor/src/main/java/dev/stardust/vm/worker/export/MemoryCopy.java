package dev.stardust.vm.worker.export;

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
import java.util.function.BooleanSupplier;
import java.util.stream.LongStream;

/**
 * Copies guest RAM into a new sparse file over several rounds. Unchanged pages are skipped, and zero pages stay holes.
 */
final class MemoryCopy implements AutoCloseable {
    /** The number of pages in one parallel task. */
    private static final int PIECE = 256;

    /** LOCK_EX and LOCK_NB of flock(2). */
    private static final int LOCK_EXCLUSIVE_NOW = 2 | 4;
    /** {@code whence} of lseek(2). */
    private static final int SEEK_END = 2;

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

    /** Copies these pages in parallel, because the guest may be paused. No task keeps running after a failure. */
    void copy(DirtyBitmap pages) throws IOException {
        long[] pieces = LongStream.iterate(
                        pages.nextSet(0), page -> page >= 0, page -> pages.nextSet((page / PIECE + 1) * PIECE))
                .map(page -> page / PIECE)
                .toArray();
        LongStream.of(pieces)
                .parallel()
                .filter(piece -> failure.get() == null)
                .forEach(piece -> copy(pages, piece * PIECE, Math.min(pages.pages(), (piece + 1) * PIECE)));
        if (failure.get() != null) {
            throw failure.get();
        }
    }

    /** Copies these pages on the calling thread, for as long as {@code wanted} holds. */
    void copyWhile(DirtyBitmap pages, BooleanSupplier wanted) throws IOException {
        for (long page = pages.nextSet(0); page >= 0 && wanted.getAsBoolean(); page = pages.nextSet(page + PIECE)) {
            copy(pages, page, Math.min(pages.pages(), page + PIECE));
            if (failure.get() != null) {
                throw failure.get();
            }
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

    /** Compares unwritten pages with a zero page, because reading a hole in the file would allocate memory. */
    private boolean differs(long page) {
        long at = page << DirtyBitmap.PAGE_SHIFT;
        long has = written.get(page) ? there.address() + at : ZERO_PAGE.address();
        return Libc.C.memcmp(memory.address() + at, has, DirtyBitmap.PAGE_SIZE) != 0;
    }

    /** Uses pwrite, because a write through the mapping would raise SIGBUS on a full disk. */
    private void write(long first, long count) {
        long at = first << DirtyBitmap.PAGE_SHIFT;
        long bytes = count << DirtyBitmap.PAGE_SHIFT;
        written.setRange(first, count);
        if (Libc.C.pwrite(fd, memory.address() + at, bytes, at) != bytes) {
            fail("cannot write all of the guest's memory to a file: check the host's free disk space");
        }
    }

    /** Tries to lock the file until this copy is closed. */
    boolean tryLock() {
        return Libc.C.flock(fd, LOCK_EXCLUSIVE_NOW) == 0;
    }

    long fileBytes() {
        return Libc.C.lseek(fd, 0, SEEK_END);
    }

    /** Adds the pages that have been written to the file. */
    void addWritten(DirtyBitmap pages) {
        written.orInto(pages);
    }

    /** Aborts the current round and fails all later rounds. Thread-safe. */
    void fail(String why) {
        failure.compareAndSet(null, new IOException(why));
    }

    @Override
    public void close() {
        there.close();
        Libc.C.close(fd);
    }
}
