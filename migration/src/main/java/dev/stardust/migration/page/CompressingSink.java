package dev.stardust.migration.page;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import org.agrona.DirectBuffer;

/**
 * Compresses page frames on their way to the link, for as long as {@link CompressionPolicy} finds that faster. Frames
 * keep their order. A frame of another type, such as the end of a round, first sends all that is buffered. The buffers
 * take less than 8 MiB. Not thread-safe.
 */
public final class CompressingSink implements FrameSink, AutoCloseable {
    /** More threads would outrun the one on the target that decompresses. */
    private static final int MAX_THREADS = 3;

    private final FrameSink link;
    private final int maxFrameBytes;
    private final int maxPending;
    private final CompressionPolicy policy;
    private final LongSupplier clockNs;
    private final Lane threads;
    private final Queue<Pending> pending = new ArrayDeque<>();
    private final Queue<FrameCompressor> free = new ArrayDeque<>();

    /** @param ns completes with the time that the compression took */
    private record Pending(FrameCompressor frame, CompletableFuture<Long> ns) {}

    /** @param maxFrameBytes the frame size limit of the encoder, which must not compress with zstd itself */
    public CompressingSink(FrameSink link, int maxFrameBytes) {
        this(link, maxFrameBytes, Math.min(MAX_THREADS, Runtime.getRuntime().availableProcessors()), System::nanoTime);
    }

    CompressingSink(FrameSink link, int maxFrameBytes, int threadCount, LongSupplier clockNs) {
        this.link = link;
        this.maxFrameBytes = maxFrameBytes;
        this.clockNs = clockNs;
        maxPending = 2 * threadCount;
        policy = new CompressionPolicy(threadCount);
        threads = Background.shared().lane("compress", threadCount);
    }

    /** Whether the link is so slow that it pays to spend CPU time on smaller frames. */
    public boolean isCompressing() {
        return policy.compresses();
    }

    @Override
    public void accept(DirectBuffer buffer, int offset, int length) {
        boolean pages = PageFrameFlyweight.typeOf(buffer, offset) == PageFrameFlyweight.TYPE_PAGES;
        // A short frame would measure the fixed cost of a call, and not the compressor.
        boolean sample = pages && policy.wantsSample() && length >= maxFrameBytes / 8;
        if (sample || (pages && policy.compresses())) {
            submit(buffer, offset, length);
            sendUntil(sample ? 0 : maxPending - 1);
            return;
        }
        sendUntil(0);
        long startNs = clockNs.getAsLong();
        link.accept(buffer, offset, length);
        if (pages) {
            sent(length, startNs);
        } else {
            policy.idle();
        }
    }

    /** Sends all buffered frames. */
    public void flush() {
        sendUntil(0);
    }

    /** Counts a wait for the receiver's next request as time that the link has taken. */
    public void waitedForLink(long ns) {
        policy.waited(ns);
    }

    private void submit(DirectBuffer buffer, int offset, int length) {
        FrameCompressor frame = free.isEmpty() ? new FrameCompressor(maxFrameBytes) : free.remove();
        frame.load(buffer, offset, length);
        pending.add(new Pending(frame, CompletableFuture.supplyAsync(() -> compress(frame), threads)));
    }

    private long compress(FrameCompressor frame) {
        long startNs = clockNs.getAsLong();
        frame.compress();
        return clockNs.getAsLong() - startNs;
    }

    /** Sends the frames that are ready, and waits for others until at most {@code left} remain. */
    private void sendUntil(int left) {
        while (pending.size() > left
                || (!pending.isEmpty() && pending.peek().ns().isDone())) {
            FrameCompressor frame = pending.peek().frame();
            long compressionNs = pending.peek().ns().join();
            free.add(pending.remove().frame());
            policy.compressed(frame.plainLength(), frame.length(), compressionNs);
            long startNs = clockNs.getAsLong();
            frame.sendTo(link);
            sent(frame.plainLength(), startNs);
        }
    }

    private void sent(int plainBytes, long startNs) {
        long nowNs = clockNs.getAsLong();
        policy.sent(plainBytes, nowNs - startNs, nowNs);
    }

    /** Drops the frames that were not sent. */
    @Override
    public void close() {
        for (Pending each : pending) {
            each.ns().exceptionally(failure -> 0L).join();
            each.frame().close();
        }
        free.forEach(FrameCompressor::close);
        threads.shutdown();
    }
}
