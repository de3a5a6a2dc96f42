package dev.stardust.chunk.arrival;

import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Fills an {@link ArrivingFile} that guests run on already. One thread brings what they wait for, another the rest; what does not come is
 * tried again until this is closed. For any thread.
 */
public final class MemoryArrival implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(MemoryArrival.class);
    private static final long BATCH_BYTES = 2 << 20;
    private static final long LOOK_NS = TimeUnit.MICROSECONDS.toNanos(300);
    private static final long LATE_MS = 2_000;
    private static final long RETRY_NS = TimeUnit.SECONDS.toNanos(1);

    /** Hears how it goes, on threads that must not wait. */
    public interface Listener {
        /** Guests have touched these pieces, in that order. */
        void touched(int[] pieces);

        /** Whether pieces that are waited for fail to come, for the reader with that folder; told again and again while they do. */
        void isLate(Path reader, boolean late);
    }

    private final ArrivingFile file;
    private final Path whole;
    private final ChunkTier source;
    private final Listener listener;
    private final int batch;

    /** Their folders, and how many bytes are read of what each wants. */
    private final Map<Path, Long> readers = new ConcurrentHashMap<>();

    private final AtomicInteger threads = new AtomicInteger(2);

    private final AtomicReference<CompletableFuture<Void>> outcome = new AtomicReference<>(new CompletableFuture<>());

    // Guarded by this. A piece may be brought by both threads: a guest is not to wait for the others of its batch.
    private final BitSet lacking;
    private final ArrivalOrder awaited;
    private final ArrivalOrder ahead;

    private volatile boolean over;

    /**
     * One that has not begun.
     *
     * @param whole the name that the file gets too when all is there
     */
    public MemoryArrival(Path arriving, Path whole, Manifest manifest, ChunkTier source, Listener listener)
            throws IOException {
        file = new ArrivingFile(arriving, manifest);
        this.whole = whole;
        this.source = source;
        this.listener = listener;
        batch = (int) Math.max(1, BATCH_BYTES / file.pieceBytes());
        lacking = file.lacking();
        awaited = new ArrivalOrder(file.lacking(), 0, System.nanoTime());
        ahead = new ArrivalOrder(file.lacking(), 0, System.nanoTime());
    }

    /** Begins. */
    public void start() {
        thread("memory-awaited", true);
        thread("memory-ahead", false);
    }

    /** Brings first what the reader with that folder wants, from the start of its list. */
    public void add(Path reader) {
        readers.put(reader, 0L);
    }

    /** The folders of its readers; to remove one forgets it. */
    public Set<Path> readers() {
        return readers.keySet();
    }

    /** Starts touch these pieces first, in that order. */
    public synchronized void expect(int[] pieces) {
        ahead.expect(pieces);
    }

    /** Completes when all is there, and fails the next time that something does not come. */
    public CompletableFuture<Void> whole() {
        return outcome.get().copy();
    }

    /** Whether it brings no more. */
    public boolean isOver() {
        return over;
    }

    private void thread(String name, boolean urgent) {
        Thread thread = new Thread(() -> work(urgent), name);
        thread.setDaemon(true);
        thread.start();
    }

    private void work(boolean urgent) {
        NativeBuffer scratch = new NativeBuffer(FastCdc.MAX_CHUNK_BYTES);
        while (!over && !isFilled()) {
            int[] pieces = next(urgent);
            if (pieces.length == 0) {
                LockSupport.parkNanos(LOOK_NS);
            } else {
                bring(pieces, scratch, urgent);
            }
        }
        if (threads.decrementAndGet() == 0) {
            end();
        }
    }

    private synchronized boolean isFilled() {
        return lacking.isEmpty();
    }

    private synchronized void came(int piece) {
        lacking.clear(piece);
    }

    private synchronized int[] next(boolean urgent) {
        if (urgent) {
            readWishes();
        }
        int[] pieces = urgent ? awaited.takeAwaited(batch) : ahead.takeAhead(batch, System.nanoTime());
        return IntStream.of(pieces).filter(lacking::get).toArray();
    }

    private void readWishes() {
        readers.forEach((reader, read) -> {
            int[] pieces = wanted(reader, read);
            if (pieces.length > 0) {
                readers.replace(reader, read, read + (long) pieces.length * Integer.BYTES);
                awaited.await(pieces, System.nanoTime());
                listener.touched(pieces);
            }
        });
    }

    /** A worker writes that file, so anything may be in it. */
    private static int[] wanted(Path reader, long from) {
        Path list = ArrivingFile.wanted(reader);
        long end = Math.min(list.toFile().length(), (long) ArrivingFile.MOST_PIECES * Integer.BYTES);
        if (end - from < Integer.BYTES) {
            return new int[0];
        }
        try (FileChannel in = FileChannel.open(list)) {
            ByteBuffer numbers = ByteBuffer.allocate((int) (end - from)).order(ByteOrder.LITTLE_ENDIAN);
            in.read(numbers, from);
            int[] pieces = new int[numbers.flip().limit() / Integer.BYTES];
            numbers.asIntBuffer().get(pieces);
            return pieces;
        } catch (IOException e) {
            return new int[0]; // Its VM was removed just now.
        }
    }

    private void bring(int[] pieces, NativeBuffer scratch, boolean urgent) {
        CompletableFuture<?> coming = source.bring(file.chunks(pieces)).toCompletableFuture();
        if (filled(coming, pieces, scratch, true)) {
            return;
        }
        Set<Path> waiting = urgent ? readers() : Set.of();
        do {
            waiting.forEach(reader -> listener.isLate(reader, true));
            if (coming.isDone()) {
                LockSupport.parkNanos(RETRY_NS);
                coming = source.bring(file.chunks(pieces)).toCompletableFuture();
            }
        } while (!over && !filled(coming, pieces, scratch, false));
        waiting.forEach(reader -> listener.isLate(reader, false));
    }

    private boolean filled(CompletableFuture<?> coming, int[] pieces, NativeBuffer scratch, boolean first) {
        try {
            coming.copy().orTimeout(LATE_MS, TimeUnit.MILLISECONDS).join();
            for (int piece : pieces) {
                file.fill(piece, source, scratch);
                came(piece);
            }
            return true;
        } catch (IOException | RuntimeException e) {
            boolean slow = Causes.of(e) instanceof TimeoutException;
            String why =
                    "a part of the saved memory " + (slow ? "is slow to come" : "does not come: " + Causes.text(e));
            if (first) {
                LOG.warn("{}: {}", whole, why);
            }
            if (!slow) {
                outcome.getAndSet(new CompletableFuture<>()).completeExceptionally(new IOException(why, e));
            }
            return false;
        }
    }

    private void end() {
        try (file) {
            requireOpen();
            file.finish();
            name();
            outcome.get().complete(null);
        } catch (IOException e) {
            LOG.info("{} is not made: {}", whole, e.getMessage());
            outcome.get().completeExceptionally(e);
        }
        over = true;
    }

    /** Under the lock: once this is closed, the file's first name may be that of another. */
    private synchronized void name() throws IOException {
        requireOpen();
        file.link(whole);
    }

    private void requireOpen() throws IOException {
        if (over) {
            throw new IOException("the saved memory is not brought any more: try again");
        }
    }

    /** Brings no more. Its readers wait for the next one of these. */
    @Override
    public synchronized void close() {
        over = true;
    }
}
