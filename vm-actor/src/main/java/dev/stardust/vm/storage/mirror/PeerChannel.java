package dev.stardust.vm.storage.mirror;

import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.ClosedSelectorException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;

/**
 * Blocking I/O with a timeout on a non-blocking socket, which may also be registered with the HTTP server's selector. One
 * thread may read while another writes.
 */
final class PeerChannel implements ByteChannel {
    private final SocketChannel socket;
    private final Closeable owner;
    private final Selector readable;
    private final Selector writable;
    private volatile long timeoutMs;

    /** @param owner closes the socket */
    PeerChannel(SocketChannel socket, Closeable owner, long timeoutMs) throws IOException {
        this.socket = socket;
        this.owner = owner;
        this.timeoutMs = timeoutMs;
        socket.configureBlocking(false);
        socket.setOption(StandardSocketOptions.TCP_NODELAY, true);
        readable = Selector.open();
        try {
            writable = Selector.open();
        } catch (IOException e) {
            readable.close();
            throw e;
        }
        try {
            socket.register(readable, SelectionKey.OP_READ);
            socket.register(writable, SelectionKey.OP_WRITE);
        } catch (IOException e) {
            close();
            throw e;
        }
    }

    void setTimeout(long otherMs) {
        timeoutMs = otherMs;
    }

    @Override
    public int read(ByteBuffer into) throws IOException {
        int count;
        while ((count = socket.read(into)) == 0) {
            await(readable);
        }
        if (count < 0) {
            throw new EOFException("the other host has closed the connection");
        }
        return count;
    }

    /** Writes all remaining bytes. */
    @Override
    public int write(ByteBuffer from) throws IOException {
        int count = from.remaining();
        while (from.hasRemaining()) {
            if (socket.write(from) == 0) {
                await(writable);
            }
        }
        return count;
    }

    private void await(Selector selector) throws IOException {
        try {
            if (selector.select(key -> {}, timeoutMs) == 0) {
                throw selector.isOpen()
                        ? new SocketTimeoutException("the other host has been silent for " + timeoutMs / 1000 + " s")
                        : new ClosedChannelException();
            }
        } catch (ClosedSelectorException e) {
            throw new ClosedChannelException();
        }
    }

    @Override
    public boolean isOpen() {
        return readable.isOpen();
    }

    @Override
    public void close() throws IOException {
        try (owner;
                writable) {
            readable.close();
        }
    }
}
