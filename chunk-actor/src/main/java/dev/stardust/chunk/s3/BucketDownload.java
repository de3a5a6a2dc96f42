package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkCodec;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.StoredChunk;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.Root;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;

/**
 * Copies the chunks of a restored backup, or of a former tier, to the hosts that own them. It then removes the
 * repository from the cluster state. Its progress is in the cluster state, so any host can continue it.
 */
final class BucketDownload {
    private static final long CHECKPOINT_NS = TimeUnit.SECONDS.toNanos(5);
    private static final long SYNC_BYTES = 16 << 20;
    private static final int CONCURRENT_BATCHES = 3;

    private final ChunkNode node;
    private final RingTier ring;
    private final PackRepository repository;
    private final BucketState state;
    private final DownloadSpace space;
    private final AtomicLong unreadable = new AtomicLong();
    private BucketEntry entry;
    private long visited;
    private long visitedBytes;
    private long syncedBytes;

    /** The number of chunks; 0 until they are counted. */
    private volatile long total;

    private long checkpointNs = System.nanoTime();

    BucketDownload(
            ChunkNode node, PackRepository repository, BucketState state, DownloadSpace space, BucketEntry entry) {
        this.node = node;
        this.ring = node.tier();
        this.repository = repository;
        this.state = state;
        this.space = space;
        this.entry = entry;
    }

    void run(Progress progress) throws IOException {
        requireUnchanged(entry.isDownloading());
        if (entry.total() > 0) {
            // Resetting the total makes any other host give up the download at its next checkpoint.
            checkpoint(entry.downloaded());
        }
        boolean restores = entry.role() == BucketEntry.Role.RESTORING;
        if (!restores) {
            state.revoke(); // A collection would move chunks to packs that are not listed yet.
        }
        repository.refresh();
        Root root = restores ? new BackupStore(repository).read(entry.backup()) : (pieces, needed) -> listAll(needed);
        // Only a backup lists the same chunks each time.
        long resumeAt = restores ? entry.downloaded() : 0;
        try (Transfers batches = new Transfers(repository.threads(), CONCURRENT_BATCHES)) {
            // Counting also fetches the manifests ahead of the copy.
            batches.start(() -> total = ChunkBatches.forEach(root, ring, batch -> {}));
            ChunkBatches.forEach(root, ring, batch -> {
                count(batch);
                if (visited > resumeAt) {
                    space.require();
                    batches.start(() -> copy(batch));
                    if (visitedBytes - syncedBytes > SYNC_BYTES) {
                        // Otherwise the disk would be idle until the next checkpoint.
                        syncedBytes = visitedBytes;
                        batches.start(node.store()::sync);
                    }
                    progress.bytes(visitedBytes, Math.round((double) visitedBytes / visited * total));
                    if (System.nanoTime() - checkpointNs > CHECKPOINT_NS) {
                        batches.await();
                        checkpoint(unreadable.get() == 0 ? visited : entry.downloaded());
                    }
                }
            });
            batches.await();
        }
        ring.sync();
        if (unreadable.get() > 0) {
            throw new IOException(unreadable + " chunks are missing or damaged in " + entry.url()
                    + ". To continue without them, run 'stardust cluster buckets detach --force URL'");
        }
        requireUnchanged(state.finishDownload(entry));
    }

    /** Copies the chunks of one root, and records nothing in the cluster state. */
    void copy(Root root, Progress progress) throws IOException {
        repository.refresh();
        ChunkSource pieces = id -> {
            Optional<StoredChunk> local = node.readLocal(id);
            return local.isPresent() ? ChunkCodec.decode(local.get()) : repository.fetch(id);
        };
        total = ChunkBatches.forEach(root, pieces, batch -> {});
        try (Transfers batches = new Transfers(repository.threads(), CONCURRENT_BATCHES)) {
            ChunkBatches.forEach(root, pieces, batch -> {
                count(batch);
                space.require();
                batches.start(() -> copy(batch));
                progress.bytes(
                        visitedBytes,
                        Math.round((double) visitedBytes / (double) Math.max(1, visited) * (double) total));
            });
            batches.await();
        }
        ring.sync();
        if (unreadable.get() > 0) {
            throw new IOException(unreadable + " chunks are missing or damaged in " + entry.url()
                    + ". Choose another backup with --backup");
        }
    }

    private void listAll(Consumer<ChunkId> needed) throws IOException {
        for (String pack : repository.listPacks()) {
            repository.chunksIn(pack).forEach(needed);
        }
    }

    private void count(List<ChunkId> batch) throws IOException {
        visited += batch.size();
        for (ChunkId id : batch) {
            repository.index().locate(id).stream().findFirst().ifPresent(at -> visitedBytes += at.length());
        }
    }

    /** A damaged chunk does not keep the others from being copied. */
    private void copy(List<ChunkId> batch) throws IOException {
        List<ChunkId> absent = new ArrayList<>();
        for (ChunkId id : batch) {
            Optional<StoredChunk> local = node.readLocal(id);
            if (local.isPresent()) {
                ring.putVerified(local.get());
            } else {
                absent.add(id);
            }
        }
        PackReader reader = new PackReader(repository, ring::putVerified);
        if (!reader.read(absent).isEmpty()) {
            repository.refresh();
            unreadable.addAndGet(reader.read(absent).size());
        }
    }

    private void checkpoint(long done) throws IOException {
        ring.sync();
        BucketEntry next = entry.withProgress(done, total);
        requireUnchanged(state.replace(entry, next));
        entry = next;
        checkpointNs = System.nanoTime();
    }

    private void requireUnchanged(boolean unchanged) throws IOException {
        if (!unchanged) {
            throw new SupersededException("another host continues the download from " + entry.url()
                    + ", or still has it as its --l4-url: see 'stardust cluster buckets ls'");
        }
    }

    /** Another host has changed the download's entry. */
    static final class SupersededException extends IOException {
        private static final long serialVersionUID = 1;

        SupersededException(String message) {
            super(message);
        }
    }
}
