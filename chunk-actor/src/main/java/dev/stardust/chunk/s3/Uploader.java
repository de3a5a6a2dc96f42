package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.SegmentDirectory;
import java.io.IOException;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * Uploads this host's chunks that the bucket lacks. The chunk store itself is the queue, so a crash loses nothing.
 *
 * <p>The first live owner of a chunk's shard uploads it. Other hosts upload their copy only if the chunk does not
 * appear. One thread calls {@link #poll}.
 */
final class Uploader implements AutoCloseable {
    /** How long a small pack waits for more chunks while the store keeps growing. */
    private static final long LINGER_MS = 30_000;

    /** This host takes over once other hosts have uploaded nothing for this long, or after the maximum wait. */
    private static final long TAKE_OVER_MS = 45_000;

    private static final long MAX_WAIT_MS = 900_000;
    private static final long BUSY_REFRESH_MS = 5_000;
    private static final long IDLE_REFRESH_MS = 60_000;

    /** Scans and listings each take at most one part in this many of the time. */
    private static final int DUTY_CYCLE = 10;

    private final ChunkNode node;
    private final ChunkStore store;
    private final PackRepository repository;

    /** The finished segments whose chunks are all in the bucket, as of {@link #losses}. */
    private final Set<Integer> uploadedSegments = new HashSet<>();

    private long losses;
    private boolean isListed;
    private long refreshedMs;
    private long listingMs;
    private long nextPollMs = nowMs();
    private long lingersSinceMs = nowMs();
    private long waitsSinceMs = nowMs();
    private long othersUploadedMs = nowMs();
    private volatile Backlog backlog = new Backlog(0, 0, 0);
    private volatile PackWriter writer;

    /** Guarded by this. */
    private boolean closed;

    /** The bytes that this host and other hosts had to upload when the store had {@code storeBytes}. */
    private record Backlog(long storeBytes, long own, long others) {}

    Uploader(ChunkNode node, PackRepository repository) {
        this.node = node;
        this.store = node.store();
        this.repository = repository;
    }

    /** Returns the stored bytes of this host's chunks that are not known to be in the bucket. Any thread may call it. */
    long queuedBytes() {
        PackWriter running = writer;
        Backlog last = backlog;
        long scanned = last.own() + last.others();
        return (running == null ? scanned : Math.max(1, scanned - running.uploadedBytes()))
                + Math.max(0, store.stats().storedBytes() - last.storeBytes());
    }

    void poll() throws IOException {
        long startMs = nowMs();
        if (startMs < nextPollMs) {
            return;
        }
        boolean changed = store.stats().storedBytes() != backlog.storeBytes();
        boolean busy =
                changed || queuedBytes() > 0 || losses != repository.index().losses();
        if (backlog.own() == 0) {
            lingersSinceMs = startMs;
        }
        if (backlog.others() == 0) {
            waitsSinceMs = startMs;
        }
        if (!isListed
                || startMs - refreshedMs
                        >= Math.max(DUTY_CYCLE * listingMs, busy ? BUSY_REFRESH_MS : IDLE_REFRESH_MS)) {
            refresh();
        } else if (!busy) {
            return;
        }
        Predicate<ChunkId> isOwn = node.firstOwnerTest();
        scan(isOwn);
        if (backlog.others() > 0
                && (refreshedMs - Math.max(waitsSinceMs, othersUploadedMs) > TAKE_OVER_MS
                        || startMs - waitsSinceMs > MAX_WAIT_MS)) {
            upload(id -> true, isOwn);
            waitsSinceMs = nowMs();
        } else if (backlog.own() >= PackFormat.MAX_BYTES
                || (backlog.own() > 0 && (!changed || startMs - lingersSinceMs > LINGER_MS))) {
            upload(isOwn, isOwn);
        }
    }

    private void refresh() throws IOException {
        long before = repository.index().bytes();
        long startMs = nowMs();
        boolean hadFailed = !isListed;
        isListed = false;
        repository.refresh();
        isListed = true;
        refreshedMs = nowMs();
        listingMs = hadFailed ? 0 : refreshedMs - startMs;
        // After an outage, the other hosts need time to upload their part.
        if (hadFailed) {
            waitsSinceMs = refreshedMs;
        }
        if (repository.index().bytes() > before) {
            othersUploadedMs = refreshedMs;
        }
    }

    private void scan(Predicate<ChunkId> isOwn) throws IOException {
        long startMs = nowMs();
        long storeBytes = store.stats().storedBytes();
        if (losses != repository.index().losses()) {
            losses = repository.index().losses();
            uploadedSegments.clear();
        }
        List<Integer> segments = store.segmentNumbers();
        uploadedSegments.retainAll(new HashSet<>(segments));
        Map<SegmentDirectory, Integer> newest =
                segments.stream().collect(Collectors.toMap(SegmentDirectory::of, number -> number, Math::max));
        long own = 0;
        long others = 0;
        for (int segment : segments) {
            long before = own + others;
            for (ChunkId id : missingFrom(segment)) {
                int bytes = store.locate(id).map(ChunkLocation::storedLength).orElse(0);
                if (isOwn.test(id)) {
                    own += bytes;
                } else {
                    others += bytes;
                }
            }
            if (own + others == before && !newest.containsValue(segment)) {
                uploadedSegments.add(segment);
            }
        }
        backlog = new Backlog(storeBytes, own, others);
        nextPollMs = startMs + DUTY_CYCLE * (nowMs() - startMs);
    }

    private synchronized List<ChunkId> missingFrom(int segment) throws IOException {
        if (closed) {
            throw new IOException("the node is shutting down");
        }
        return uploadedSegments.contains(segment)
                ? List.of()
                : store.mover().select(segment, repository.index()::needsUpload);
    }

    private void upload(Predicate<ChunkId> selected, Predicate<ChunkId> isOwn) throws IOException {
        try (PackWriter packs = new PackWriter(repository);
                IdTable added = new IdTable()) {
            writer = packs;
            for (int segment : store.segmentNumbers()) {
                for (ChunkId id : missingFrom(segment)) {
                    if (selected.test(id) && added.addIfAbsent(id)) {
                        add(id, packs);
                    }
                }
            }
            packs.flush();
            lingersSinceMs = nowMs();
            scan(isOwn);
        } catch (IOException e) {
            // The server may have stored a pack whose response was lost.
            isListed = false;
            throw e;
        } finally {
            writer = null;
        }
    }

    private void add(ChunkId id, PackWriter packs) throws IOException {
        Optional<StoredChunk> chunk = node.readLocal(id);
        if (chunk.isPresent()) {
            packs.add(chunk.get());
        }
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    /** Returns once the store's files are no longer being scanned. */
    @Override
    public synchronized void close() {
        closed = true;
    }
}
