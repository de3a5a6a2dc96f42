package dev.stardust.vm.guest.agent;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * The host's connection to a guest agent, which multiplexes streams. One thread reads and dispatches frames, and one
 * writes. The guest is untrusted: a protocol violation closes the connection and has no other effect.
 */
final class AgentConnection implements AutoCloseable {
    /** The flow control window: the unacknowledged bytes allowed per stream and direction. */
    static final int WINDOW_BYTES = 256 << 10;

    /** The larger window for commands, if the agent supports it. */
    static final int WIDE_WINDOW_BYTES = 1 << 20;

    private static final int MAX_STREAMS = 256;
    private static final int MAX_QUEUED_BYTES = 2 * MAX_STREAMS * WIDE_WINDOW_BYTES;
    private static final int STACK_BYTES = 256 << 10;

    /** The host's end of a stream. Called only on the reader thread. */
    interface Stream {
        /**
         * Handles a frame.
         *
         * @throws IOException if the guest violates the protocol
         */
        void frame(AgentFrame frame) throws IOException;

        /** The connection has closed. This is the last call. */
        void lost(AgentException why);
    }

    private final ByteChannel channel;
    private final CompletableFuture<Void> ended = new CompletableFuture<>();

    // Guarded by this.
    private final Map<Integer, Stream> streams = new HashMap<>();
    private final ArrayDeque<byte[]> queue = new ArrayDeque<>();
    private long queuedBytes;
    private int lastStream;
    private AgentException over;

    AgentConnection(ByteChannel channel) {
        this.channel = channel;
    }

    void start(String name) {
        daemon(this::readAll, name + "-in").start();
        daemon(this::writeAll, name + "-out").start();
    }

    /** Opens a stream by sending its first frame, and returns the stream number. */
    synchronized int open(Stream stream, int type, byte[] payload) throws AgentException {
        requireOpen();
        if (streams.size() == MAX_STREAMS) {
            throw new AgentException("too many concurrent requests to the guest agent: the limit is " + MAX_STREAMS);
        }
        do {
            lastStream++;
        } while (lastStream == 0 || streams.containsKey(lastStream));
        streams.put(lastStream, stream);
        enqueue(new AgentFrame(type, lastStream, payload));
        return lastStream;
    }

    /** Sends the handshake on stream 0. */
    synchronized void greet(Stream stream, byte[] payload) throws AgentException {
        requireOpen();
        streams.put(0, stream);
        enqueue(new AgentFrame(AgentFrame.HELLO, 0, payload));
    }

    /** Sends a frame, unless the connection or the stream has closed. */
    synchronized void send(int type, int stream, byte[] payload) {
        if (over == null && streams.containsKey(stream)) {
            enqueue(new AgentFrame(type, stream, payload));
        }
    }

    /** Discards all further frames of that stream. */
    synchronized void forget(int stream) {
        streams.remove(stream);
    }

    private void requireOpen() throws AgentException {
        if (over != null) {
            throw new AgentException(over.getMessage());
        }
    }

    private void enqueue(AgentFrame frame) {
        byte[] bytes = frame.encode();
        if (queuedBytes + bytes.length > MAX_QUEUED_BYTES) {
            end("the guest agent has stopped reading its requests");
            return;
        }
        queue.add(bytes);
        queuedBytes += bytes.length;
        notifyAll();
    }

    private void readAll() {
        String why = "the guest agent disconnected";
        try {
            AgentFrame.Reader reader = new AgentFrame.Reader(channel);
            for (AgentFrame frame = reader.read(); frame != null; frame = reader.read()) {
                Stream stream = stream(frame.stream());
                if (stream != null) {
                    stream.frame(frame);
                }
            }
        } catch (IOException | RuntimeException e) {
            why = "the connection to the guest agent failed: " + (e.getMessage() == null ? e : e.getMessage());
        }
        end(why);
        notifyClosed();
    }

    private synchronized Stream stream(int number) {
        return streams.get(number);
    }

    private void notifyClosed() {
        Map<Integer, Stream> left;
        AgentException why;
        synchronized (this) {
            left = new HashMap<>(streams);
            streams.clear();
            why = over;
        }
        left.values().forEach(stream -> stream.lost(why));
        ended.complete(null);
    }

    /** Completes when the connection has closed and its streams have been notified. */
    CompletionStage<Void> ended() {
        return ended;
    }

    private void writeAll() {
        try {
            for (byte[] frame = next(); frame != null; frame = next()) {
                ByteBuffer bytes = ByteBuffer.wrap(frame);
                while (bytes.hasRemaining()) {
                    channel.write(bytes);
                }
            }
        } catch (IOException e) {
            end("cannot write to the guest agent: " + e.getMessage());
        } catch (InterruptedException e) {
            end("interrupted");
        }
    }

    private synchronized byte[] next() throws InterruptedException {
        while (queue.isEmpty() && over == null) {
            wait();
        }
        if (over != null) {
            return null;
        }
        byte[] frame = queue.poll();
        queuedBytes -= frame.length;
        return frame;
    }

    /** Closes the connection, once. The reader thread notifies the streams. */
    private void end(String why) {
        synchronized (this) {
            if (over != null) {
                return;
            }
            over = new AgentException(why);
            queue.clear();
            notifyAll();
        }
        try {
            channel.close();
        } catch (IOException e) {
            over.addSuppressed(e); // The descriptor is released even if close fails.
        }
    }

    @Override
    public void close() {
        end("the connection to the guest agent was closed: the VM may have stopped, restarted or migrated."
                + " Check it with 'stardust ps', then run the command again");
    }

    private static Thread daemon(Runnable work, String name) {
        Thread thread = new Thread(null, work, name, STACK_BYTES);
        thread.setDaemon(true);
        return thread;
    }
}
