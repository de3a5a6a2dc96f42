package dev.stardust.hypervisor.virtio.net;

import dev.stardust.hypervisor.libc.Epoll;
import dev.stardust.hypervisor.libc.Errno;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.NativeException;
import dev.stardust.hypervisor.libc.UnixAddress;
import dev.stardust.hypervisor.libc.UnixSocket;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Objects;
import java.util.function.Predicate;
import org.agrona.UnsafeApi;

/**
 * A network backend that connects to passt(1), which provides user-mode networking without privileges. Both directions
 * carry length-prefixed frames without offloads, as in QEMU's {@code -netdev stream}:
 *
 * <pre>
 *  0                    4
 *  +--------------------+-----------------+
 *  | length, big-endian | Ethernet frame  | ...
 *  +--------------------+-----------------+
 * </pre>
 */
public final class PasstBackend implements NetBackend {
    private static final int LENGTH_BYTES = 4;
    private static final int MIN_FRAME_BYTES = 14;
    private static final int MAX_FRAME_BYTES = MAX_BYTES - HEADER_BYTES;
    private static final int VECTOR_BYTES = 16;
    private static final int INPUT_BYTES = 2 * MAX_BYTES;

    private final int fd;
    private final Predicate<ByteBuffer> filter;
    private final Epoll writable = new Epoll(1);

    /** Received data that has not been delivered yet, from {@code inputStart} to {@code inputEnd}. */
    private final ByteBuffer input = ByteBuffer.allocateDirect(INPUT_BYTES).order(ByteOrder.BIG_ENDIAN);

    /** The last frame, after its length. Its unsent remainder is from {@code restStart} to {@code restEnd}. */
    private final ByteBuffer rest = ByteBuffer.allocateDirect(MAX_BYTES);

    private int inputStart;
    private int inputEnd;
    private int restStart;
    private int restEnd;
    private boolean closed;

    /**
     * Takes ownership of a connection.
     *
     * @param fd a non-blocking stream socket
     * @param filter whether the guest may send an Ethernet frame; other frames are dropped
     */
    public PasstBackend(int fd, Predicate<ByteBuffer> filter) {
        this.fd = fd;
        this.filter = filter;
        writable.addWritableEdge(fd, 0);
    }

    /**
     * Connects to passt's socket.
     *
     * @throws NativeException if passt is not listening
     */
    public static PasstBackend connect(String socket, Predicate<ByteBuffer> filter) {
        int fd = UnixSocket.connect(UnixAddress.of(socket));
        if (fd < 0) {
            throw new NativeException("connect to passt at " + socket, -fd);
        }
        return new PasstBackend(fd, filter);
    }

    @Override
    public long offloads() {
        return 0;
    }

    @Override
    public void useOffloads(long features) {
        // This backend supports no offloads.
    }

    @Override
    public int readableFd() {
        return fd;
    }

    @Override
    public int writableFd() {
        return writable.fd();
    }

    @Override
    public int read(long address, int capacity) {
        while (true) {
            int pending = inputEnd - inputStart;
            if (pending >= LENGTH_BYTES) {
                int frame = input.getInt(inputStart);
                if (frame < MIN_FRAME_BYTES || frame > MAX_FRAME_BYTES) {
                    return -Errno.EPROTO;
                }
                if (pending >= LENGTH_BYTES + frame) {
                    return take(frame, address, capacity);
                }
            }
            int more = fill();
            if (more <= 0) {
                return more;
            }
        }
    }

    private int take(int frame, long address, int capacity) {
        UnsafeApi.setMemory(address, HEADER_BYTES, (byte) 0);
        int fits = Math.min(frame, capacity - HEADER_BYTES);
        UnsafeApi.copyMemory(Libc.address(input) + inputStart + LENGTH_BYTES, address + HEADER_BYTES, fits);
        inputStart += LENGTH_BYTES + frame;
        return HEADER_BYTES + fits;
    }

    /** Reads more input. Returns the byte count, 0 if nothing is pending, or a negative errno. */
    private int fill() {
        long start = Libc.address(input);
        UnsafeApi.copyMemory(start + inputStart, start, inputEnd - inputStart);
        inputEnd -= inputStart;
        inputStart = 0;
        long got = Libc.C.read(fd, start + inputEnd, INPUT_BYTES - inputEnd);
        if (got < 0) {
            return later() ? 0 : -Libc.errno();
        }
        inputEnd += (int) got;
        return got == 0 ? -Errno.ECONNRESET : (int) got;
    }

    private static boolean later() {
        int errno = Libc.errno();
        return errno == Errno.EAGAIN || errno == Errno.EINTR;
    }

    @Override
    public int write(long given, int count) {
        finishWrites();
        if (restStart < restEnd) {
            return 0;
        }
        // The filter gets a copy, because the guest can still change its own buffers. The first vector is the unused
        // header.
        int bytes = 0;
        for (int i = 1; i < count; i++) {
            long vector = given + (long) i * VECTOR_BYTES;
            long vectorBytes = UnsafeApi.getLong(vector + Long.BYTES);
            Objects.checkFromIndexSize(bytes, vectorBytes, MAX_FRAME_BYTES);
            UnsafeApi.copyMemory(UnsafeApi.getLong(vector), Libc.address(rest) + LENGTH_BYTES + bytes, vectorBytes);
            bytes += (int) vectorBytes;
        }
        if (filter.test(rest.slice(LENGTH_BYTES, bytes))) {
            rest.putInt(0, bytes);
            long sent = Libc.C.write(fd, Libc.address(rest), LENGTH_BYTES + bytes);
            if (sent < 0) {
                return later() ? 0 : -Libc.errno();
            }
            restStart = (int) sent;
            restEnd = LENGTH_BYTES + bytes;
        }
        return HEADER_BYTES + bytes;
    }

    @Override
    public void finishWrites() {
        if (restStart < restEnd) {
            long sent = Libc.C.write(fd, Libc.address(rest) + restStart, restEnd - restStart);
            if (sent > 0) {
                restStart += (int) sent;
            } else if (!later()) {
                restStart = restEnd; // The connection is lost. Sending the next frame detects this.
            }
        }
    }

    @Override
    public synchronized void close() {
        if (!closed) {
            closed = true;
            writable.close();
            Libc.check(Libc.C.close(fd), "close of a connection to passt");
        }
    }
}
