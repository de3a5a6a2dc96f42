package dev.stardust.chunk.volume.lazy;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Loads a VM's saved memory or DAX window lazily: fills an {@link LazyFile} while guests already run on it. One thread fetches
 * the pieces that guests are waiting for, and another prefetches the rest. Failed fetches are retried until {@link
 * #close}. Thread safe.
 */
public final class MemoryFetcher implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MemoryFetcher.class);
    private static final long BATCH_BYTES = 2 << 20;
    private static final long POLL_INTERVAL_NS = TimeUnit.MICROSECONDS.toNanos(300);
    private static final long QUIET_POLL_NS = TimeUnit.MILLISECONDS.toNanos(50);
    private static final long MAX_POSTPONED_NS = TimeUnit.MINUTES.toNanos(1);
    private static final int MAX_AWAITED = 64;

    /** Receives progress events. It is called on the loading threads and must not block. */
    public interface Listener {
        /** Reports the pieces that guests have accessed, in order of access. */
        void touched(int[] pieces);

        /**
         * Reports whether the reader with this directory is waiting for overdue pieces. Repeated while they are
         * overdue.
         */
        void isLate(Path reader, boolean late);
    }

    private final LazyFile file;
    private final Path name;
    private final List<LazyFile.Part> parts;
    private final ChunkTier source;
    private final Listener listener;
    private final int batch;
    private final long createdNs = System.nanoTime();

    /** Keyed by the reader's directory. */
    private final Map<Path, WantedPieces> readers = new ConcurrentHashMap<>();

    private final AtomicInteger threads = new AtomicInteger(2);

    private final AtomicReference<CompletableFuture<Void>> outcome = new AtomicReference<>(new CompletableFuture<>());

    // Guarded by this. Both threads may fetch the same piece, so that a guest need not wait for a whole prefetch batch.
    private final BitSet lacking;
    private final FetchOrder awaited;
    private final FetchOrder ahead;

    private volatile boolean stopped;
    private final AtomicBoolean warned = new AtomicBoolean();

    /** Creates a loader for saved memory that may have patches. */
    public MemoryFetcher(Path arriving, Path whole, PatchedManifest content, ChunkTier source, Listener listener)
            throws IOException {
        this(arriving, List.of(new LazyFile.Part(0, arriving, whole)), content, source, Duration.ZERO, listener);
    }

    /**
     * Creates a loader for content in several files.
     *
     * @param quiet how long no guest must have accessed a new piece before the rest is fetched
     */
    public MemoryFetcher(
            Path name,
            List<LazyFile.Part> parts,
            Manifest manifest,
            ChunkTier source,
            Duration quiet,
            Listener listener)
            throws IOException {
        this(name, parts, PatchedManifest.of(manifest), source, quiet, listener);
    }

    private MemoryFetcher(
            Path name,
            List<LazyFile.Part> parts,
            PatchedManifest content,
            ChunkTier source,
            Duration quiet,
            Listener listener)
            throws IOException {
        file = new LazyFile(name, parts, content);
        this.name = name;
        this.parts = parts;
        this.source = source;
        this.listener = listener;
        batch = (int) Math.max(1, BATCH_BYTES / file.pieceBytes());
        lacking = file.lacking();
        awaited = new FetchOrder(file.lacking(), 0, System.nanoTime());
        ahead = new FetchOrder(file.lacking(), quiet.toNanos(), System.nanoTime());
    }

    /** Starts the loading threads. */
    public void start() {
        thread("memory-awaited", this::demandFetchLoop);
        thread("memory-ahead", this::prefetchLoop);
    }

    /** Adds the reader with this directory. The pieces on its list get priority, from the start of the list. */
    public void add(Path reader) {
        readers.put(reader, new WantedPieces(reader));
    }

    /** Returns a live view of the readers' directories. Removing an element removes that reader. */
    public Set<Path> readers() {
        return readers.keySet();
    }

    /** Sets the pieces to prefetch, in the order in which a starting VM accesses them. */
    public synchronized void expect(int[] pieces) {
        ahead.expect(pieces);
    }

    /** Returns a future that completes when the file is complete, or fails when the next fetch fails. */
    public CompletableFuture<Void> whole() {
        return outcome.get().copy();
    }

    /** Returns whether loading has finished or was stopped. */
    public boolean isOver() {
        return stopped;
    }

    private void thread(String name, Consumer<NativeBuffer> work) {
        Background.shared().run(name, () -> {
            work.accept(new NativeBuffer(FastCdc.MAX_CHUNK_BYTES));
            if (threads.decrementAndGet() == 0) {
                finish();
            }
        });
    }

    private synchronized boolean isLoading() {
        return !stopped && !lacking.isEmpty();
    }

    private synchronized boolean lacks(int piece) {
        return lacking.get(piece);
    }

    private synchronized void markPresent(int piece) {
        lacking.clear(piece);
    }

    private synchronized int[] nextAhead() {
        return ahead.takePrefetch(batch, System.nanoTime());
    }

    private synchronized int[] nextAwaited(int most) {
        for (WantedPieces reader : readers.values()) {
            int[] pieces = reader.readNew();
            awaited.await(pieces, System.nanoTime());
            if (pieces.length > 0 && System.nanoTime() - createdNs < MAX_POSTPONED_NS) {
                ahead.postponeRest(System.nanoTime());
            }
            listener.touched(pieces);
        }
        return awaited.takeAwaited(most);
    }

    private void prefetchLoop(NativeBuffer scratch) {
        while (isLoading()) {
            int[] pieces = nextAhead();
            if (pieces.length == 0) {
                LockSupport.parkNanos(QUIET_POLL_NS);
                continue;
            }
            RetryPolicy.STEADY.await(() -> !isLoading() || tryFill(fetch(pieces), scratch, pieces));
        }
    }

    /** Fetches each piece separately, so that an unavailable piece does not delay the others. */
    private void demandFetchLoop(NativeBuffer scratch) {
        Map<Integer, CompletableFuture<?>> coming = new HashMap<>();
        BitSet open = new BitSet();
        BitSet openBefore = new BitSet();
        for (long lookedNs = System.nanoTime(); isLoading(); LockSupport.parkNanos(POLL_INTERVAL_NS)) {
            for (int piece : nextAwaited(Math.max(0, MAX_AWAITED - coming.size()))) {
                open.set(piece);
                coming.put(piece, fetch(piece));
            }
            for (int piece : List.copyOf(coming.keySet())) {
                if (coming.get(piece).isDone() && tryFill(coming.remove(piece), scratch, piece)) {
                    open.clear(piece);
                }
            }
            if (System.nanoTime() - lookedNs > RetryPolicy.STEADY.delay().toNanos()) {
                lookedNs = System.nanoTime();
                open.stream().forEach(piece -> coming.computeIfAbsent(piece, this::fetch));
                openBefore.and(open);
                reportOverdue(openBefore);
                openBefore.or(open);
            }
        }
        reportOverdue(new BitSet());
    }

    private void reportOverdue(BitSet pieces) {
        readers.forEach((reader, wanted) -> wanted.reportIfOverdue(pieces, late -> listener.isLate(reader, late)));
    }

    private CompletableFuture<?> fetch(int... pieces) {
        return CompletableFuture.completedFuture(file.chunks(pieces))
                .thenCompose(chunks -> areLocal(chunks)
                        ? CompletableFuture.completedFuture(null)
                        : source.bring(chunks).thenAccept(report -> {}));
    }

    /** A fetch completes on another thread, which would make a guest wait for the next poll. */
    private boolean areLocal(List<ChunkId> chunks) {
        try {
            for (ChunkId id : chunks) {
                if (!source.seemsToHave(id)) {
                    return false;
                }
            }
            return true;
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private boolean tryFill(CompletableFuture<?> coming, NativeBuffer scratch, int... pieces) {
        try {
            coming.join();
            for (int piece : pieces) {
                if (lacks(piece)) {
                    file.fill(piece, source, scratch);
                    markPresent(piece);
                }
            }
            return true;
        } catch (IOException | RuntimeException e) {
            String why = "cannot fetch part of the " + (LazyFile.is(name) ? "saved memory: " : "image layers: ")
                    + Causes.text(e);
            if (!warned.getAndSet(true)) {
                LOG.warn("{}: {}", name, why);
            }
            outcome.getAndSet(new CompletableFuture<>()).completeExceptionally(new IOException(why, e));
            return false;
        }
    }

    private void finish() {
        try (file) {
            requireOpen();
            file.finish();
            linkFinalName();
            outcome.get().complete(null);
        } catch (IOException e) {
            LOG.info("the lazily loaded file {} was not completed: {}", name, e.getMessage());
            outcome.get().completeExceptionally(e);
        }
        stopped = true;
    }

    /** Synchronized with {@link #close}: afterwards the temporary name may belong to another file. */
    private synchronized void linkFinalName() throws IOException {
        requireOpen();
        for (LazyFile.Part part : parts) {
            LazyFile.link(part);
        }
    }

    private void requireOpen() throws IOException {
        if (stopped) {
            throw new IOException("lazy loading of the saved memory was stopped: try again");
        }
    }

    /** Stops fetching. Readers wait until a new loader takes over. */
    @Override
    public synchronized void close() {
        stopped = true;
    }
}
