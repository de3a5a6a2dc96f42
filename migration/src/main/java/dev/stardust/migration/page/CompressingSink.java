package dev.stardust.migration.page;

import com.github.luben.zstd.ZstdCompressCtx;
import dev.stardust.cluster.background.Background;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.agrona.DirectBuffer;

/**
 * Queues page frames for a thread that sends them, and compresses those that would otherwise only wait. On a fast link
 * the queue stays empty and nothing is compressed. On a slower one the compressors take as many frames as they can, and the
 * link sends the others as they are. The link waits for the compressors only if they are faster than it is.
 *
 * <p>Frames keep their order. A frame of another type, such as the end of a round, first sends all that is queued. The
 * buffers take less than 8 MiB. One thread may call the methods.
 */
public final class CompressingSink implements FrameSink, AutoCloseable {
    private static final int MAX_THREADS = 8;

    /** A frame with this many others ahead of it has time for its compression. */
    private static final int BACKLOG = 8;

    private final FrameSink link;
    private final int maxFrameBytes;
    private final int threadCount;
    private final int capacity;
    private final LongSupplier clockNs;
    private final List<CompletableFuture<Void>> threads = new ArrayList<>();

    private final ReentrantLock lock = new ReentrantLock();
    private final Condition sendable = lock.newCondition();
    private final Condition compressible = lock.newCondition();
    private final Condition sent = lock.newCondition();

    // Guarded by the lock.
    private final LinkSpeed speed = new LinkSpeed();
    private final List<Queued> queue = new ArrayList<>();
    private final Queue<FrameCompressor> free = new ArrayDeque<>();
    private Throwable failure;
    private boolean closed;
    private boolean compressesAll;

    private volatile boolean slow;

    private enum State {
        PLAIN,
        COMPRESSING,
        FINAL
    }

    private static final class Queued {
        final FrameCompressor frame;
        State state = State.PLAIN;

        Queued(FrameCompressor frame) {
            this.frame = frame;
        }
    }

    /**
     * @param link is called by one thread at a time, but not always by the caller's
     * @param maxFrameBytes the frame size limit of the encoder, which must not compress with zstd itself
     */
    public CompressingSink(FrameSink link, int maxFrameBytes) {
        this(link, maxFrameBytes, Math.min(MAX_THREADS, Runtime.getRuntime().availableProcessors()), System::nanoTime);
    }

    CompressingSink(FrameSink link, int maxFrameBytes, int threadCount, LongSupplier clockNs) {
        this.link = link;
        this.maxFrameBytes = maxFrameBytes;
        this.threadCount = threadCount;
        this.clockNs = clockNs;
        capacity = 2 * BACKLOG + 2 * threadCount;
    }

    /** Whether the link is so slow that every frame is compressed, and other work for smaller frames pays too. */
    public boolean isCompressing() {
        return slow;
    }

    @Override
    public void accept(DirectBuffer buffer, int offset, int length) {
        if (PageFrameFlyweight.typeOf(buffer, offset) != PageFrameFlyweight.TYPE_PAGES) {
            flush();
            link.accept(buffer, offset, length);
            return;
        }
        if (threads.isEmpty()) {
            start("page-link", this::sendAll);
            IntStream.range(0, threadCount).forEach(thread -> start("compress", this::compressAll));
        }
        FrameCompressor frame = locked(() -> {
            awaitAtMost(capacity - 1);
            return free.isEmpty() ? new FrameCompressor(maxFrameBytes) : free.remove();
        });
        frame.load(buffer, offset, length);
        change(() -> {
            queue.add(new Queued(frame));
            sendable.signal();
            if (nextToCompress() != null) {
                compressible.signal();
            }
        });
    }

    /** Sends all queued frames. */
    public void flush() {
        change(() -> awaitAtMost(0));
    }

    /** Counts a wait for the receiver's next request as time that the link has taken. */
    public void waitedForLink(long ns) {
        change(() -> measureLink(0, ns));
    }

    private void awaitAtMost(int frames) {
        while (failure == null && queue.size() > frames) {
            sent.awaitUninterruptibly();
        }
        if (failure instanceof Error e) {
            throw e;
        }
        if (failure instanceof RuntimeException e) {
            throw e;
        }
    }

    private void start(String name, Runnable loop) {
        threads.add(CompletableFuture.runAsync(
                () -> {
                    try {
                        loop.run();
                    } catch (RuntimeException | Error e) {
                        stop(e);
                    }
                },
                Background.shared().executor(name)));
    }

    private void sendAll() {
        for (Queued next; (next = take(sendable, this::nextToSend, State.FINAL)) != null; ) {
            FrameCompressor frame = next.frame;
            long startNs = clockNs.getAsLong();
            frame.sendTo(link);
            long ns = clockNs.getAsLong() - startNs;
            change(() -> {
                free.add(queue.remove(0).frame);
                measureLink(frame.length(), ns);
                sent.signal();
            });
        }
    }

    private Queued nextToSend() {
        Queued first = queue.isEmpty() ? null : queue.get(0);
        return first != null && (first.state == State.FINAL || (first.state == State.PLAIN && !compressesAll))
                ? first
                : null;
    }

    private void measureLink(long bytes, long ns) {
        speed.sent(bytes, ns);
        slow = speed.isSlow();
        if (compressesAll != speed.isSlowerThan(threadCount)) {
            compressesAll = !compressesAll;
            compressible.signalAll();
            sendable.signal();
        }
    }

    private void compressAll() {
        try (ZstdCompressCtx zstd = FrameCompressor.newContext()) {
            for (Queued next; (next = take(compressible, this::nextToCompress, State.COMPRESSING)) != null; ) {
                Queued done = next;
                long startNs = clockNs.getAsLong();
                done.frame.compress(zstd);
                long ns = clockNs.getAsLong() - startNs;
                change(() -> {
                    // A short frame measures the fixed cost of a call.
                    if (done.frame.plainLength() >= maxFrameBytes / 8) {
                        speed.compressed(done.frame.plainLength(), ns);
                    }
                    done.state = State.FINAL;
                    if (done == queue.get(0)) {
                        sendable.signal();
                    }
                });
            }
        }
    }

    /** The newest frame has the most time until its turn. */
    private Queued nextToCompress() {
        for (int i = 0; i < queue.size() - (compressesAll ? 0 : BACKLOG); i++) {
            Queued frame = queue.get(compressesAll ? i : queue.size() - 1 - i);
            if (frame.state == State.PLAIN) {
                return frame;
            }
        }
        return null;
    }

    /** Waits for a frame and gives it a new state. Returns null once the sink is closed. */
    private Queued take(Condition available, Supplier<Queued> next, State state) {
        return locked(() -> {
            while (!closed) {
                Queued frame = next.get();
                if (frame != null) {
                    frame.state = state;
                    return frame;
                }
                available.awaitUninterruptibly();
            }
            return null;
        });
    }

    private <T> T locked(Supplier<T> work) {
        lock.lock();
        try {
            return work.get();
        } finally {
            lock.unlock();
        }
    }

    private void change(Runnable work) {
        locked(() -> {
            work.run();
            return null;
        });
    }

    private void stop(Throwable why) {
        change(() -> {
            failure = closed ? failure : why;
            closed = true;
            List.of(sendable, compressible, sent).forEach(Condition::signalAll);
        });
    }

    /** Drops the frames that were not sent, and waits for the one that is being sent. */
    @Override
    public void close() {
        stop(new IllegalStateException("the page stream is closed"));
        threads.forEach(CompletableFuture::join);
    }
}
