package dev.stardust.vm.host.move;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.FetchReport;
import dev.stardust.chunk.store.Pace;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;

/**
 * Brings the chunks of incoming disks to this host, within a bandwidth limit, and counts them. One thread fetches, and
 * any thread may cancel or read the counts.
 */
public final class ChunkFetch {
    /** About 64 MiB, which fills a long link. A cancellation waits for no batch. */
    private static final int BATCH_CHUNKS = 2048;

    /** With a bandwidth limit, a batch is a burst. */
    private static final int PACED_BATCH_CHUNKS = 32;

    private static final int RECOVERY_THREADS = Math.min(8, Runtime.getRuntime().availableProcessors());

    private final ChunkNode chunks;
    private final int batchChunks;
    private final Pace pace;
    private final CompletableFuture<?> cancelled;
    private final AtomicLong doneBytes = new AtomicLong();
    private final AtomicLong totalBytes = new AtomicLong();
    private final AtomicLong wireBytes = new AtomicLong();

    /** @param mibPerSecond 0 for no limit */
    ChunkFetch(ChunkNode chunks, int mibPerSecond, CompletableFuture<?> cancelled) {
        this.chunks = chunks;
        this.cancelled = cancelled;
        batchChunks = mibPerSecond == 0 ? BATCH_CHUNKS : PACED_BATCH_CHUNKS;
        pace = new Pace((long) mibPerSecond << 20);
    }

    /** Returns the size of the manifests that were processed so far. */
    public long doneBytes() {
        return doneBytes.get();
    }

    public long totalBytes() {
        return totalBytes.get();
    }

    /** Returns the bytes that other hosts have sent. */
    public long wireBytes() {
        return wireBytes.get();
    }

    /**
     * @param earlier a former content of the disk, from which unchanged chunks are taken; or null
     * @param deferred the chunks to leave to lazy loading
     */
    void manifests(List<ChunkId> roots, Volume earlier, Set<ChunkId> deferred) throws IOException {
        List<Manifest> manifests = new ArrayList<>();
        for (ChunkId root : roots) {
            if (!root.isZero()) {
                manifests.add(ManifestStore.read(root, chunks.tier()));
                totalBytes.addAndGet(manifests.get(manifests.size() - 1).dataBytes());
            }
        }
        for (Manifest manifest : manifests) {
            for (int first = 0; first < manifest.count(); first += batchChunks) {
                Map<ChunkId, Integer> missing = new LinkedHashMap<>();
                long bytes = 0;
                for (int i = first; i < Math.min(manifest.count(), first + batchChunks); i++) {
                    bytes += manifest.length(i);
                    if (!chunks.store().seemsToHave(manifest.id(i))) {
                        missing.putIfAbsent(manifest.id(i), i);
                    }
                }
                if (earlier != null) {
                    missing.keySet().removeAll(recover(manifest, missing.values(), earlier));
                }
                missing.keySet().removeIf(deferred::contains);
                bring(missing.keySet());
                doneBytes.addAndGet(bytes);
            }
        }
        chunks.store().sync();
    }

    /** Stores the extents that an earlier copy still has, and returns their ids. Compressing them takes several threads. */
    private Set<ChunkId> recover(Manifest manifest, Collection<Integer> extents, Volume earlier) throws IOException {
        Queue<Integer> left = new ConcurrentLinkedQueue<>(extents);
        Set<ChunkId> recovered = ConcurrentHashMap.newKeySet();
        BlockingTasks.Step work = () -> {
            try (NativeBuffer content = new NativeBuffer(FastCdc.MAX_CHUNK_BYTES)) {
                for (Integer extent; (extent = left.poll()) != null; ) {
                    if (recover(manifest, extent, earlier, content)) {
                        recovered.add(manifest.id(extent));
                    }
                }
            }
        };
        BlockingTasks threads = new BlockingTasks(Background.shared().executor("recover-chunks"));
        await(CompletableFuture.allOf(IntStream.range(0, Math.min(RECOVERY_THREADS, extents.size()))
                .mapToObj(thread -> threads.run(work).toCompletableFuture())
                .toArray(CompletableFuture[]::new)));
        return recovered;
    }

    private static void await(CompletableFuture<?> work) throws IOException {
        try {
            work.join();
        } catch (CompletionException e) {
            throw new IOException(Causes.text(e), Causes.of(e));
        }
    }

    /** The other host has already made these bytes a chunk, so they are not private. */
    private boolean recover(Manifest manifest, int extent, Volume earlier, NativeBuffer content) throws IOException {
        int length = manifest.length(extent);
        if (manifest.end(extent) > earlier.sizeBytes()) {
            return false;
        }
        earlier.read(manifest.offset(extent), content.address(), length);
        if (!Blake3.hash(content.address(), length).equals(manifest.id(extent))) {
            return false;
        }
        chunks.store().put(manifest.id(extent), content.buffer().slice(0, length));
        return true;
    }

    /** Counts a block of local work as progress. */
    void step() {
        checkCancelled();
        totalBytes.addAndGet(DeltaVolume.BLOCK_BYTES);
        doneBytes.addAndGet(DeltaVolume.BLOCK_BYTES);
    }

    private void checkCancelled() {
        if (cancelled.isDone()) {
            throw new CancellationException("the move was cancelled");
        }
    }

    void bring(Collection<ChunkId> ids) throws IOException {
        CompletableFuture<FetchReport> report = ids.isEmpty() || cancelled.isDone()
                ? CompletableFuture.completedFuture(new FetchReport(0, 0, 0))
                : chunks.tier().bring(ids);
        await(CompletableFuture.anyOf(cancelled, report));
        checkCancelled();
        wireBytes.addAndGet(report.join().fetchedBytes());
        pace.took(report.join().fetchedBytes());
    }
}
