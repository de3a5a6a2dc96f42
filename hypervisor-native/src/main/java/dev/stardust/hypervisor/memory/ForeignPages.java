package dev.stardust.hypervisor.memory;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Finds and copies the pages that another process has modified in its private mapping of a file. This process needs
 * ptrace access to that process, because it uses {@code process_vm_readv(2)} and {@code process_vm_writev(2)}.
 */
public final class ForeignPages {
    private static final int SYS_PROCESS_VM_READV = 310;
    private static final int SYS_PROCESS_VM_WRITEV = 311;
    private static final int IOVEC_BYTES = 16;

    private final long pid;
    private final long address;
    private final long sizeBytes;
    private final ByteBuffer vectors =
            ByteBuffer.allocateDirect(2 * IOVEC_BYTES).order(ByteOrder.LITTLE_ENDIAN);

    private ForeignPages(long pid, long address, long sizeBytes) {
        this.pid = pid;
        this.address = address;
        this.sizeBytes = sizeBytes;
    }

    /**
     * Finds the mapping of a file in another process.
     *
     * @param file the file, mapped contiguously from offset 0; null for the memory file of a {@link PrivateRam}
     * @throws IOException if the process has not mapped the file
     */
    public static ForeignPages of(long pid, Path file, long sizeBytes) throws IOException {
        String name = file == null
                ? "/memfd:" + GuestMemory.FILE_NAME + " (deleted)"
                : file.toRealPath().toString();
        return new ForeignPages(pid, find(pid, name), sizeBytes);
    }

    /** Returns the address at which a process has mapped the start of the file with that name as RAM. */
    static long find(long pid, String file) throws IOException {
        String name = new String(file.getBytes(StandardCharsets.UTF_8), StandardCharsets.ISO_8859_1);
        try (InputStream in = Files.newInputStream(Path.of("/proc/" + pid + "/maps"))) {
            MapsReader lines = new MapsReader(in);
            for (String line; (line = lines.readLine()) != null; ) {
                if (line.endsWith(" " + name)
                        && !MapsReader.isReadOnlyShared(line)
                        && Long.parseUnsignedLong(line.split(" ", 4)[2], 16) == 0) {
                    return Long.parseUnsignedLong(line, 0, line.indexOf('-'), 16);
                }
            }
        }
        throw new IOException("process " + pid + " has not mapped " + file);
    }

    /** Adds the pages of which the process has a private copy. */
    public void addTouched(DirtyBitmap into) {
        addTouched(into, sizeBytes);
    }

    /** Like {@link #addTouched(DirtyBitmap)}, but scans only that many bytes at the start of the mapping. */
    public void addTouched(DirtyBitmap into, long bytes) {
        TouchedPages.ofPrivateMapping(Long.toString(pid), address, bytes, into);
    }

    /** Adds the pages that the process has read or written. The kernel also maps some neighbours of such a page. */
    public void addPresent(DirtyBitmap into) {
        TouchedPages.present(Long.toString(pid), address, sizeBytes, into);
    }

    /** Copies pages from the other process to the same offsets in the local memory that starts at {@code to}. */
    public void copy(DirtyBitmap pages, long to) {
        pages.forEachRun((first, count) -> move(SYS_PROCESS_VM_READV, first, count, to));
    }

    /** Copies consecutive pages from the other process to the address {@code to}. */
    public void read(long firstPage, long count, long to) {
        move(SYS_PROCESS_VM_READV, firstPage, count, to - (firstPage << DirtyBitmap.PAGE_SHIFT));
    }

    /** Copies pages to the other process from the same offsets in the local memory that starts at {@code from}. */
    public void write(long firstPage, long count, long from) {
        move(SYS_PROCESS_VM_WRITEV, firstPage, count, from);
    }

    private void move(int call, long firstPage, long count, long here) {
        long offset = firstPage << DirtyBitmap.PAGE_SHIFT;
        long bytes = count << DirtyBitmap.PAGE_SHIFT;
        for (long done = 0; done < bytes; ) {
            vectors.putLong(0, here + offset + done).putLong(8, bytes - done);
            vectors.putLong(IOVEC_BYTES, address + offset + done).putLong(IOVEC_BYTES + 8, bytes - done);
            long at = Libc.address(vectors);
            long moved = Libc.C.syscall(call, pid, at, 1, at + IOVEC_BYTES, 1, 0);
            if (moved <= 0) {
                throw new NativeException(
                        "copying " + bytes + " bytes of memory from or to process " + pid, Libc.errno());
            }
            done += moved;
        }
    }
}
