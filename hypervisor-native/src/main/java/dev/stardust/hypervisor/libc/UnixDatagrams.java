package dev.stardust.hypervisor.libc;

import java.io.IOException;
import java.lang.ref.Reference;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** Sends datagrams to a Unix socket, which Java's channels cannot do. Not thread-safe. */
public final class UnixDatagrams implements AutoCloseable {
    /** A receiver that is this far behind counts as absent. */
    private static final long FULL_WAIT_NS = TimeUnit.SECONDS.toNanos(1);

    private static final long PAUSE_NS = TimeUnit.MILLISECONDS.toNanos(1);

    private final Path path;
    private final ByteBuffer buffer;
    private final int fd;

    public UnixDatagrams(Path path, int mostBytes) throws IOException {
        this.path = path;
        fd = UnixSocket.connectDatagrams(UnixAddress.of(path.toString()));
        if (fd < 0) {
            throw new IOException("cannot connect to " + path + ": errno " + -fd);
        }
        buffer = ByteBuffer.allocateDirect(mostBytes);
    }

    public void send(byte[] datagram) throws IOException {
        buffer.put(0, datagram);
        long endNs = System.nanoTime() + FULL_WAIT_NS;
        long sent;
        try {
            while ((sent = UnixSocket.send(fd, Libc.address(buffer), datagram.length)) == -Errno.EAGAIN
                    && System.nanoTime() - endNs < 0) {
                LockSupport.parkNanos(PAUSE_NS);
            }
        } finally {
            Reference.reachabilityFence(buffer);
        }
        if (sent < 0) {
            throw new IOException("cannot send to " + path + ": errno " + -sent);
        }
    }

    @Override
    public void close() {
        Libc.C.close(fd);
    }
}
