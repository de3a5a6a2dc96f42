package dev.stardust.ops.tools.copy;

import dev.stardust.chunk.store.file.BulkInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.function.BooleanSupplier;

/** A bounded in-memory pipe between two threads. The reader takes buffered writes in batches. */
public final class Pieces extends OutputStream {
    private static final int MOST_BYTES = 2 << 20;

    private final boolean strict;

    // Guarded by this.
    private final ArrayDeque<byte[]> pieces = new ArrayDeque<>();
    private int bytes;
    private boolean ended;
    private boolean unwanted;

    /**
     * Creates an empty pipe.
     *
     * @param strict whether writes fail, instead of being discarded, once the reader has stopped
     */
    public Pieces(boolean strict) {
        this.strict = strict;
    }

    @Override
    public void write(int b) throws IOException {
        write(new byte[] {(byte) b});
    }

    @Override
    public void write(byte[] from, int offset, int length) throws IOException {
        put(Arrays.copyOfRange(from, offset, offset + length));
    }

    /** Adds bytes without copying them, so the caller must not modify them. Blocks while the buffer is full. */
    public synchronized void put(byte[] piece) throws IOException {
        awaitThat(() -> bytes < MOST_BYTES || unwanted);
        if (unwanted && strict) {
            throw new IOException("the receiver has stopped reading");
        }
        if (piece.length > 0 && !unwanted) {
            pieces.add(piece);
            bytes += piece.length;
            notifyAll();
        }
    }

    private synchronized void awaitThat(BooleanSupplier condition) throws InterruptedIOException {
        try {
            while (!condition.getAsBoolean()) {
                wait();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        }
    }

    /** Marks the end of the data. */
    @Override
    public synchronized void close() {
        ended = true;
        notifyAll();
    }

    /** Stops reading and discards the buffered data. */
    public synchronized void drop() {
        unwanted = true;
        ended = true;
        pieces.clear();
        notifyAll();
    }

    /**
     * Blocks until there is data, and returns up to {@code most} bytes, or one larger write. Returns null at the end.
     */
    public synchronized byte[] take(int most) throws IOException {
        awaitThat(() -> !pieces.isEmpty() || ended);
        if (pieces.isEmpty()) {
            return null;
        }
        byte[] all = pieces.poll();
        int length = all.length;
        if (!pieces.isEmpty() && length + pieces.peek().length <= most) {
            all = Arrays.copyOf(all, Math.min(most, bytes));
            while (!pieces.isEmpty() && length + pieces.peek().length <= all.length) {
                byte[] next = pieces.poll();
                System.arraycopy(next, 0, all, length, next.length);
                length += next.length;
            }
        }
        bytes -= length;
        notifyAll();
        return length == all.length ? all : Arrays.copyOf(all, length);
    }

    /** Returns the reading side, for use by one thread. */
    public InputStream input() {
        return new BulkInputStream() {
            private byte[] piece = {};
            private int at;

            @Override
            public int read(byte[] into, int offset, int length) throws IOException {
                if (length == 0) {
                    return 0; // readNBytes asks for no bytes once it has all, and must not block then.
                }
                while (piece != null && at == piece.length) {
                    piece = take(1);
                    at = 0;
                }
                if (piece == null) {
                    return -1;
                }
                int n = Math.min(length, piece.length - at);
                System.arraycopy(piece, at, into, offset, n);
                at += n;
                return n;
            }

            @Override
            public void close() {
                drop();
            }
        };
    }
}
