package dev.stardust.migration.postcopy;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.stream.StreamException;
import dev.stardust.cluster.stream.StreamIdle;
import dev.stardust.cluster.stream.StreamTransport;
import dev.stardust.vm.machine.PostCopyMemory;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.BitSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.agrona.concurrent.IdleStrategy;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Fills a {@link PostCopyMemory} from the source. It runs in the node, because a worker's JVM stalls while one of its
 * threads waits for a page. A broken or silent connection is replaced, for as long as it takes. {@link #run} blocks;
 * the other methods are thread-safe.
 */
final class PageFetcher {
    /** A connection that delivers no missing page for this long is replaced. */
    static final long SILENCE_MS = 5_000;

    private static final Logger LOG = LoggerFactory.getLogger(PageFetcher.class);

    /**
     * @param session the session that the source should connect to; null if it has
     * @param totalPages 0 until the guest is paused
     * @param silentMs for how long no missing page has arrived
     * @param diskFailure why the last page could not be stored; null if it was
     */
    record Status(String session, long donePages, long totalPages, long bytes, long silentMs, String diskFailure) {}

    private final String vm;
    private final PostCopyMemory memory;
    private final Supplier<StreamTransport> streams;
    private final AtomicLong donePages = new AtomicLong();

    /** The pieces that the guest has touched, until they are present. */
    private final BitSet awaited = new BitSet();

    private volatile boolean stopped;
    private volatile String session;
    private volatile long totalPages = -1;
    private volatile long bytes;
    private volatile long arrivedNs;
    private volatile String diskFailure;
    private boolean failing;

    /** Takes ownership of the memory. */
    PageFetcher(String vm, PostCopyMemory memory, Supplier<StreamTransport> streams) {
        this.vm = vm;
        this.memory = memory;
        this.streams = streams;
    }

    Status status() {
        long total = totalPages;
        return new Status(
                session, donePages.get(), Math.max(0, total), bytes, total < 0 ? 0 : elapsedMs(arrivedNs), diskFailure);
    }

    private static long elapsedMs(long sinceNs) {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - sinceNs);
    }

    void stop() {
        stopped = true;
    }

    /** Returns true when the memory is complete, or false when it was stopped. */
    boolean run() throws IOException {
        Retry reconnects = RetryPolicy.POLL.start();
        try (memory) {
            while (!stopped && !isComplete()) {
                try (PageConnection connection = new PageConnection(streams, memory, this::stored)) {
                    fetch(connection);
                } catch (RuntimeException e) {
                    LOG.atLevel(failing || totalPages < 0 ? Level.DEBUG : Level.WARN)
                            .log("VM {}: cannot fetch its memory now, and will retry: {}", vm, Causes.text(e));
                    failing = true;
                    diskFailure = e instanceof UncheckedIOException ? e.getMessage() : diskFailure;
                    reconnects.pause();
                }
            }
            if (stopped) {
                return false;
            }
            memory.complete();
            return true;
        }
    }

    private void stored() {
        donePages.incrementAndGet();
        arrivedNs = System.nanoTime();
        failing = false;
        diskFailure = null;
    }

    private boolean isComplete() throws IOException {
        if (totalPages < 0 && memory.isListed()) {
            arrivedNs = System.nanoTime();
            totalPages = memory.missing().cardinality();
        }
        return donePages.get() == totalPages;
    }

    private void fetch(PageConnection connection) throws IOException {
        long openedNs = System.nanoTime();
        long bytesBefore = bytes;
        String offer = connection.session();
        IdleStrategy waiting = StreamIdle.napping(1);
        IdleStrategy fetching = StreamIdle.alert();
        while (!stopped && !isComplete()) {
            int work = connection.poll();
            bytes = bytesBefore + connection.bytes();
            session = connection.isConnected() ? null : offer;
            if (totalPages < 0) {
                waiting.idle(work);
                continue;
            }
            IntStream.of(memory.newlyWanted()).forEach(awaited::set);
            awaited.stream().filter(memory::isPresent).boxed().toList().forEach(awaited::clear);
            if (connection.isConnected()) {
                connection.request(awaited);
            }
            if (Math.min(elapsedMs(arrivedNs), elapsedMs(openedNs)) > SILENCE_MS) {
                throw new StreamException(StreamException.Reason.TIMEOUT, "the source has sent no page for 5 s");
            }
            fetching.idle(work);
        }
    }
}
