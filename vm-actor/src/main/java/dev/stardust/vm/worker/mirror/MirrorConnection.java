package dev.stardust.vm.worker.mirror;

import dev.stardust.cluster.background.Background;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.channels.ClosedChannelException;
import java.util.ArrayDeque;
import java.util.Queue;

/**
 * Carries mirror messages over a blocking channel. One thread receives. Sending never blocks: a thread of the connection
 * empties its queue, which is bounded in bytes. Any thread may close it.
 */
public final class MirrorConnection implements MirrorSource.Link {
    private static final int BUFFER_BYTES = 64 << 10;

    /** The windows of the protocol stay far below this, so only a faulty peer exceeds it. */
    private static final long MAX_QUEUED_BYTES = 32 << 20;

    private static final int MESSAGE_OVERHEAD_BYTES = 2048;

    private final ByteChannel channel;
    private final DataInputStream in = new DataInputStream(new Input());
    private final DataOutputStream out = new DataOutputStream(new Output());

    // Guarded by this.
    private final Queue<MirrorMessage> queue = new ArrayDeque<>();
    private long queuedBytes;
    private boolean sending;
    private boolean closed;

    /** @param channel reads into and writes from direct buffers. Closing it must unblock both */
    public MirrorConnection(ByteChannel channel) {
        this.channel = channel;
    }

    /** Blocks until the next message has arrived. */
    public MirrorMessage receive() throws IOException {
        return MirrorCodec.read(in);
    }

    /** Sends a message on the calling thread, and blocks meanwhile. A connection uses either this or {@link #send}. */
    public void sendNow(MirrorMessage message) throws IOException {
        MirrorCodec.write(message, out);
        out.flush();
    }

    @Override
    public void send(MirrorMessage message) {
        synchronized (this) {
            if (closed) {
                return;
            }
            queuedBytes += costOf(message);
            if (queuedBytes <= MAX_QUEUED_BYTES) {
                queue.add(message);
                notifyAll();
                if (!sending) {
                    sending = true;
                    Background.shared().run("mirror-send", this::sendAll);
                }
                return;
            }
        }
        close();
    }

    private static long costOf(MirrorMessage message) {
        return Math.max(MESSAGE_OVERHEAD_BYTES, MirrorMessage.weightOf(message));
    }

    /** Returns the bytes that have yet to be written to the channel. */
    public synchronized long queuedBytes() {
        return queuedBytes;
    }

    private void sendAll() {
        try {
            while (true) {
                MirrorMessage message = next(false);
                if (message == null) {
                    out.flush();
                    message = next(true);
                }
                MirrorCodec.write(message, out);
            }
        } catch (IOException | InterruptedException e) {
            close(); // The receiving thread then reports the end.
        }
    }

    private synchronized MirrorMessage next(boolean waits) throws IOException, InterruptedException {
        while (waits && queue.isEmpty() && !closed) {
            wait();
        }
        if (closed) {
            throw new ClosedChannelException();
        }
        MirrorMessage message = queue.poll();
        queuedBytes -= message == null ? 0 : costOf(message);
        return message;
    }

    @Override
    public void close() {
        synchronized (this) {
            closed = true;
            queue.clear();
            queuedBytes = 0;
            notifyAll();
        }
        try {
            channel.close();
        } catch (IOException e) {
            // The channel is closed regardless, and nothing depends on its unsent bytes.
        }
    }

    private final class Input extends InputStream {
        private final ByteBuffer buffer =
                ByteBuffer.allocateDirect(BUFFER_BYTES).flip();

        private boolean fill() throws IOException {
            while (!buffer.hasRemaining()) {
                int count = channel.read(buffer.clear());
                buffer.flip();
                if (count < 0) {
                    return false;
                }
            }
            return true;
        }

        @Override
        public int read() throws IOException {
            return fill() ? Byte.toUnsignedInt(buffer.get()) : -1;
        }

        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
            if (length > 0 && !fill()) {
                return -1;
            }
            int count = Math.min(length, buffer.remaining());
            buffer.get(bytes, offset, count);
            return count;
        }
    }

    private final class Output extends OutputStream {
        private final ByteBuffer buffer = ByteBuffer.allocateDirect(BUFFER_BYTES);

        @Override
        public void write(int value) throws IOException {
            if (!buffer.hasRemaining()) {
                flush();
            }
            buffer.put((byte) value);
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            for (int done = 0; done < length; ) {
                if (!buffer.hasRemaining()) {
                    flush();
                }
                int count = Math.min(length - done, buffer.remaining());
                buffer.put(bytes, offset + done, count);
                done += count;
            }
        }

        @Override
        public void flush() throws IOException {
            for (buffer.flip(); buffer.hasRemaining(); ) {
                channel.write(buffer);
            }
            buffer.clear();
        }
    }
}
