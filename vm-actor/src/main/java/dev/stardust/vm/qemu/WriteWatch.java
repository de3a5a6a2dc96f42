package dev.stardust.vm.qemu;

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

/** The userfaultfd that a QEMU hands over when it maps its RAM, by which the kernel tells what it writes there: src/qemu/preload.c. */
final class WriteWatch implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(WriteWatch.class);
    private static final String SOCKET = "writes.sock";

    private final Path path;
    private int listener;
    private int faults = -1;
    private long address;

    /** Listens in the folder that a QEMU is about to run in. */
    WriteWatch(Path folder) throws IOException {
        path = folder.resolve(SOCKET);
        Files.deleteIfExists(path);
        listener = UnixSocket.listen(path, 1);
    }

    /** Takes what a QEMU that answers has sent before, if its kernel can do it. */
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

    /** Begins a log, where that can be done. */
    Optional<ForeignWrites> begin(long pid, long sizeBytes, boolean shared) {
        String why = "this kernel is older than 6.7 or forbids userfaultfd, or QEMU could not load preload.so";
        try {
            if (faults >= 0) {
                return Optional.of(new ForeignWrites(pid, faults, address, sizeBytes, shared));
            }
        } catch (NativeException e) {
            why = e.getMessage();
        }
        LOG.info("what QEMU {} writes is found by hashing, which makes pauses longer: {}", pid, why);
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
