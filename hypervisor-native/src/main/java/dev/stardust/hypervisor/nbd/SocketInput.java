package dev.stardust.hypervisor.nbd;

import dev.stardust.hypervisor.libc.LocalListener;
import dev.stardust.hypervisor.libc.MappedMemory;
import org.agrona.UnsafeApi;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Buffered input from an NBD client's blocking socket. It reads ahead, so that a small request needs only one system
 * call. Not thread-safe. It allocates only the arrays that it returns.
 */
final class SocketInput implements AutoCloseable {
    /** The read-ahead buffer's size, which is also the limit for {@link #await}. */
    static final int CAPACITY = 64 << 10;

    private final LocalListener.Connection socket;
    private final MappedMemory memory = MappedMemory.anonymous(CAPACITY);
    private final UnsafeBuffer buffer = new UnsafeBuffer(memory.address(), CAPACITY);
    private int at;
    private int end;

    SocketInput(LocalListener.Connection socket) {
        this.socket = socket;
    }

    /**
     * Waits until {@code length} bytes, at most {@link #CAPACITY}, are buffered. Returns false at the end of the
     * stream.
     */
    boolean await(int length) {
        if (end - at < length && at > 0) {
            buffer.putBytes(0, buffer, at, end - at);
            end -= at;
            at = 0;
        }
        while (end - at < length) {
            long received = socket.receive(memory.address() + end, CAPACITY - end);
            if (received <= 0) {
                return false;
            }
            end += (int) received;
        }
        return true;
    }

    /** Consumes an unsigned 16-bit value from the buffer. */
    int nextShort() {
        return buffer.getShort(take(Short.BYTES), Nbd.ORDER) & 0xFFFF;
    }

    /** Consumes a 32-bit value from the buffer. */
    int nextInt() {
        return buffer.getInt(take(Integer.BYTES), Nbd.ORDER);
    }

    /** Consumes a 64-bit value from the buffer. */
    long nextLong() {
        return buffer.getLong(take(Long.BYTES), Nbd.ORDER);
    }

    /** Consumes {@code length} bytes from the buffer. */
    byte[] nextBytes(int length) {
        byte[] bytes = new byte[length];
        buffer.getBytes(take(length), bytes);
        return bytes;
    }

    /** Reads exactly {@code length} bytes into native memory. Returns false if the stream ends first. */
    boolean read(long address, int length) {
        int done = Math.min(length, end - at);
        UnsafeApi.copyMemory(memory.address() + take(done), address, done);
        while (done < length) {
            long received = socket.receive(address + done, length - done);
            if (received <= 0) {
                return false;
            }
            done += (int) received;
        }
        return true;
    }

    /** Skips {@code length} bytes. Returns false if the stream ends first. */
    boolean skip(long length) {
        long left = length;
        while (left > 0) {
            if (!await(1)) {
                return false;
            }
            int part = (int) Math.min(left, end - at);
            take(part);
            left -= part;
        }
        return true;
    }

    private int take(int length) {
        int from = at;
        at += length;
        return from;
    }

    @Override
    public void close() {
        memory.close();
    }
}
