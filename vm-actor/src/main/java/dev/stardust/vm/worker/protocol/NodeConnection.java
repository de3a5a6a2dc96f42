package dev.stardust.vm.worker.protocol;

import java.io.IOException;
import java.nio.channels.SocketChannel;
import java.util.ArrayDeque;

/**
 * One end of the Unix socket between a node and a worker, with one reader thread and one writer thread. Sending never
 * blocks. A peer that lets the send queue fill up is disconnected, so a frozen node cannot stall a VM.
 */
public final class NodeConnection implements AutoCloseable {
    /** Called on the reading thread. */
    public interface Handler {
        void onMessage(NodeConnection connection, Message message);

        /** Called once, after the last message. */
        void onClosed(NodeConnection connection, String why);
    }

    private static final int MAX_QUEUED_BYTES = 2 * Frames.MAX_LENGTH;

    private final SocketChannel channel;
    private final Handler handler;
    private final ArrayDeque<byte[]> queue = new ArrayDeque<>();
    private long queuedBytes;
    private boolean draining;
    private boolean closed;
    private String why;

    public NodeConnection(SocketChannel channel, Handler handler) {
        this.channel = channel;
        this.handler = handler;
    }

    public void start(String name) {
        daemon(this::readAll, name + "-in").start();
        daemon(this::writeAll, name + "-out").start();
    }

    /**
     * Queues a message. Returns false if the connection is closed, or has just been closed because the queue is full.
     */
    public boolean send(Message message) {
        return send(message.encode());
    }

    /** Queues an encoded message. */
    public boolean send(byte[] frame) {
        synchronized (queue) {
            if (closed || draining) {
                return false;
            }
            if (queuedBytes + frame.length <= MAX_QUEUED_BYTES) {
                queue.add(frame);
                queuedBytes += frame.length;
                queue.notifyAll();
                return true;
            }
        }
        close("the peer has stopped reading");
        return false;
    }

    /** Closes the connection once the queue has been written, or after the timeout. */
    public void closeWhenSent(long timeoutMs) throws InterruptedException {
        long end = System.nanoTime() + timeoutMs * 1_000_000;
        synchronized (queue) {
            draining = true;
            queue.notifyAll();
            long leftMs;
            while (!closed && (leftMs = (end - System.nanoTime()) / 1_000_000) > 0) {
                queue.wait(leftMs);
            }
        }
        close();
    }

    @Override
    public void close() {
        close("closed");
    }

    private void close(String reason) {
        synchronized (queue) {
            if (closed) {
                return;
            }
            closed = true;
            why = reason;
            queue.notifyAll();
        }
        try {
            channel.close();
        } catch (IOException e) {
            // The descriptor is released even if close fails.
            why = reason + ", " + e.getMessage();
        }
    }

    private void readAll() {
        try {
            Frames.Reader reader = new Frames.Reader(channel);
            byte[] frame;
            while ((frame = reader.read()) != null) {
                handler.onMessage(this, Message.decode(frame));
            }
            close("the other side closed the connection");
        } catch (IOException e) {
            close(e.getMessage() == null ? e.toString() : e.getMessage());
        } catch (RuntimeException e) {
            close("cannot handle a message: " + e);
        } finally {
            close("the reader thread stopped");
            handler.onClosed(this, why);
        }
    }

    private void writeAll() {
        try {
            Frames.Writer writer = new Frames.Writer(channel);
            byte[] frame;
            while ((frame = next()) != null) {
                writer.write(frame);
            }
            close("closed");
        } catch (IOException e) {
            close("cannot write: " + e.getMessage());
        } catch (InterruptedException e) {
            close("interrupted");
        }
    }

    private byte[] next() throws InterruptedException {
        synchronized (queue) {
            while (queue.isEmpty() && !closed && !draining) {
                queue.wait();
            }
            if (closed || queue.isEmpty()) {
                return null;
            }
            byte[] frame = queue.poll();
            queuedBytes -= frame.length;
            return frame;
        }
    }

    private static Thread daemon(Runnable task, String name) {
        Thread thread = new Thread(null, task, name, 256 << 10);
        thread.setDaemon(true);
        return thread;
    }
}
