package dev.stardust.vm.worker.qemu;

import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.UnixSocket;
import dev.stardust.hypervisor.memory.ForeignWrites;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Receives the userfaultfd that src/qemu/preload.c sends when QEMU maps its RAM. The kernel uses it to track QEMU's
 * writes.
 */
final class WriteWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WriteWatch.class);
    private static final String SOCKET = "writes.sock";

    private final Path path;
    private int listener;
    private int faults = -1;
    private long address;

    /** Listens in the directory in which QEMU is about to run. */
    WriteWatch(Path directory) throws IOException {
        path = directory.resolve(SOCKET);
        Files.deleteIfExists(path);
        listener = UnixSocket.listen(path, 1);
    }

    /** Receives the descriptor, if the kernel supports it. QEMU sends it before its monitor responds. */
    void take() throws IOException {
        int connection = UnixSocket.accept(listener);
        if (connection >= 0) {
            ByteBuffer told = ByteBuffer.allocateDirect(Long.BYTES).order(ByteOrder.LITTLE_ENDIAN);
            faults = UnixSocket.receiveFile(connection, Libc.address(told), Long.BYTES);
            address = told.getLong(0);
            Libc.C.close(connection);
        }
        endListening();
    }

    /** Starts kernel-based dirty tracking, if it is available. */
    Optional<ForeignWrites> begin(long pid, long sizeBytes, boolean shared) {
        return begin(pid, address, sizeBytes, shared);
    }

    /** Starts to track another mapping of the same process. */
    Optional<ForeignWrites> begin(long pid, long start, long sizeBytes, boolean shared) {
        String why = "this kernel is older than 6.7 or forbids userfaultfd, or QEMU could not load preload.so";
        try {
            if (faults >= 0) {
                return Optional.of(new ForeignWrites(pid, faults, start, sizeBytes, shared));
            }
        } catch (NativeException e) {
            why = e.getMessage();
        }
        LOG.info(
                "QEMU process {}: finding dirty pages by hashing, which lengthens migration and snapshot"
                        + " pauses: {}",
                pid,
                why);
        return Optional.empty();
    }

    private void endListening() throws IOException {
        if (listener >= 0) {
            Libc.C.close(listener);
            listener = -1;
            Files.deleteIfExists(path);
        }
    }

    @Override
    public void close() throws IOException {
        if (faults >= 0) {
            Libc.C.close(faults);
            faults = -1;
        }
        endListening();
    }
}
