package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.InterruptedIOException;
import java.security.MessageDigest;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;

/** Computes a SHA-256 on a background thread, so that hashing overlaps with the reading thread's other work. */
final class BackgroundSha256 implements StreamDigest {
    private static final int BUFFERS = 4;
    private static final byte[] ZEROS = new byte[64 << 10];

    private final BlockingQueue<NativeBuffer> free = new ArrayBlockingQueue<>(BUFFERS);
    private final BlockingQueue<Portion> queue = new ArrayBlockingQueue<>(2 * BUFFERS);
    private final MessageDigest digest = Sha256.begin();
    private final Lane lane = Background.shared().lane("image-sha256");

    /** {@code length} bytes of a buffer, or zeros if the buffer is null. A length of 0 marks the end. */
    private record Portion(NativeBuffer buffer, long length) {}

    BackgroundSha256(int bufferBytes) {
        for (int i = 0; i < BUFFERS; i++) {
            free.add(new NativeBuffer(bufferBytes));
        }
        lane.execute(this::run);
        lane.shutdown();
    }

    @Override
    public NativeBuffer take() throws InterruptedIOException {
        try {
            return free.take();
        } catch (InterruptedException e) {
            throw interrupted();
        }
    }

    @Override
    public void digest(NativeBuffer buffer, int length) throws InterruptedIOException {
        put(new Portion(buffer, length));
    }

    @Override
    public void digestZeros(long length) throws InterruptedIOException {
        if (length > 0) {
            put(new Portion(null, length));
        }
    }

    @Override
    public String finish() throws InterruptedIOException {
        put(new Portion(null, 0));
        try {
            lane.awaitTermination(Long.MAX_VALUE, TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            throw interrupted();
        }
        return Sha256.end(digest);
    }

    private void put(Portion portion) throws InterruptedIOException {
        try {
            queue.put(portion);
        } catch (InterruptedException e) {
            throw interrupted();
        }
    }

    private void run() {
        try {
            for (Portion p = queue.take(); p.length > 0; p = queue.take()) {
                if (p.buffer == null) {
                    for (long left = p.length; left > 0; left -= ZEROS.length) {
                        digest.update(ZEROS, 0, (int) Math.min(left, ZEROS.length));
                    }
                } else {
                    digest.update(p.buffer.buffer().duplicate().position(0).limit((int) p.length));
                    free.add(p.buffer);
                }
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    private static InterruptedIOException interrupted() {
        Thread.currentThread().interrupt();
        return new InterruptedIOException("interrupted while reading an image");
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
