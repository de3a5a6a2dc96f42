package dev.stardust.vm.worker.disk;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.hypervisor.libc.LocalListener;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.channels.ClosedChannelException;

/** Presents an accepted Unix socket as a channel for direct buffers. The last user releases the descriptor. */
final class SocketChannelAdapter implements ByteChannel {
    private final LocalListener.Connection socket;
    private int users;
    private boolean closed;

    SocketChannelAdapter(LocalListener.Connection socket) {
        this.socket = socket;
    }

    @Override
    public int read(ByteBuffer into) throws IOException {
        enter();
        try {
            return advance(into, socket.receive(NativeBuffer.addressOf(into), into.remaining()));
        } finally {
            leave();
        }
    }

    @Override
    public int write(ByteBuffer from) throws IOException {
        enter();
        try {
            return advance(from, socket.send(NativeBuffer.addressOf(from), from.remaining()));
        } finally {
            leave();
        }
    }

    private static int advance(ByteBuffer buffer, long count) throws IOException {
        if (count < 1) {
            throw new ClosedChannelException();
        }
        buffer.position(buffer.position() + (int) count);
        return (int) count;
    }

    private synchronized void enter() throws IOException {
        if (closed) {
            throw new ClosedChannelException();
        }
        users++;
    }

    private synchronized void leave() {
        if (--users == 0 && closed) {
            socket.close();
        }
    }

    @Override
    public synchronized boolean isOpen() {
        return !closed;
    }

    @Override
    public synchronized void close() {
        if (!closed) {
            closed = true;
            socket.hangUp();
            if (users == 0) {
                socket.close();
            }
        }
    }
}
