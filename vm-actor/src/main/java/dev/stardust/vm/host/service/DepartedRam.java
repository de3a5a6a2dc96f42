package dev.stardust.vm.host.service;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.function.BooleanSupplier;

/** Holds the memory file of a worker's machine open, so that it can be copied after the machine is destroyed. */
record DepartedRam(NativeFile file, long sizeBytes) implements AutoCloseable {
    private static final int WINDOW_BYTES = 1 << 20;

    /** The worker is not trusted, so its descriptor is inspected before the file is opened. */
    static DepartedRam open(long workerPid, int descriptor, long sizeBytes) throws IOException {
        int fd = Libc.open("/proc/" + workerPid + "/fd/" + descriptor, OpenFlags.PATH);
        try {
            Path own = Path.of("/proc/self/fd/" + fd);
            if (!Files.readSymbolicLink(own).toString().startsWith("/memfd:") || Files.size(own) != sizeBytes) {
                throw new IOException("the worker named a memory file of the wrong type or size");
            }
            return new DepartedRam(NativeFile.openRead(own), sizeBytes);
        } finally {
            Libc.C.close(fd);
        }
    }

    /** Copies the memory into an empty file, in which pages of zeros stay holes. Stops early unless {@code wanted} holds. */
    void copyTo(NativeFile target, BooleanSupplier wanted) throws IOException {
        target.truncate(sizeBytes);
        try (NativeBuffer window = new NativeBuffer(WINDOW_BYTES)) {
            for (long at = file.nextData(0), end; at < Math.min(sizeBytes, file.size()); at = file.nextData(end)) {
                end = Math.min(sizeBytes, file.nextHole(at));
                for (long from = at; from < end; from += WINDOW_BYTES) {
                    if (!wanted.getAsBoolean()) {
                        return;
                    }
                    int length = (int) Math.min(WINDOW_BYTES, end - from) & -DirtyBitmap.PAGE_SIZE;
                    file.read(from, window.address(), length);
                    writeData(window, length, target, from);
                }
            }
        }
    }

    private static void writeData(NativeBuffer window, int length, NativeFile target, long position)
            throws IOException {
        for (int at = 0; at < length; at += DirtyBitmap.PAGE_SIZE) {
            int first = at;
            while (at < length && !NativeBuffer.isZero(window.address() + at, DirtyBitmap.PAGE_SIZE)) {
                at += DirtyBitmap.PAGE_SIZE;
            }
            target.write(position + first, window.address() + first, at - first);
        }
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
