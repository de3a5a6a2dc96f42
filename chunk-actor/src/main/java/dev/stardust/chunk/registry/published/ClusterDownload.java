package dev.stardust.chunk.registry.published;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.ring.Batches;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.ring.Supply;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Loads a published image into the cluster. While it is offered, chunks that any host asks for are loaded at once. */
public final class ClusterDownload implements Supply, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterDownload.class);
    private static final int DEMAND_THREADS = 6;

    /** Half the time after which a fetch gives up. */
    private static final long DEMAND_TIMEOUT_S = 30;

    private static final int PROBE_CHUNKS = 4096;

    private final Download download;
    private final ChunkNode node;
    /** Separate from {@link #demand}, so that a stalled server does not delay the readers of chunks that are here. */
    private final Lane lookup = Background.shared().lane("image-lookup");

    private final Lane demand = Background.shared().lane("image-demand", DEMAND_THREADS);

    public ClusterDownload(Download download, ChunkNode node) {
        this.download = download;
        this.node = node;
    }

    /** Starts to serve requests for the image's chunks. */
    public void offer() {
        node.add(this);
    }

    @Override
    public CompletableFuture<Void> hurry(Collection<ChunkId> ids) {
        CompletableFuture<Void> done = CompletableFuture.completedFuture(null);
        List<ChunkId> offered = ids.stream().filter(download::offers).toList();
        if (offered.isEmpty()) {
            return done;
        }
        return done.thenComposeAsync(ready -> isComplete(offered) ? done : fetchSoon(offered), lookup);
    }

    /** The timeout also discards queued requests, which would pile up while the site hangs. */
    private CompletableFuture<Void> fetchSoon(List<ChunkId> ids) {
        CompletableFuture<Void> fetch = CompletableFuture.runAsync(() -> fetchNow(ids), demand);
        return fetch.completeOnTimeout(null, DEMAND_TIMEOUT_S, TimeUnit.SECONDS);
    }

    private boolean isComplete(List<ChunkId> ids) {
        try {
            return download.missing(ids).isEmpty();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private void fetchNow(List<ChunkId> ids) {
        try {
            download.fetch(ids, Progress.NONE);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Returns once the chunks are durable and replicated. Only chunks that the cluster lacks come from the site. */
    public void load(List<ChunkId> ids) throws IOException {
        load(download, node, ids, Progress.NONE);
    }

    /** Like {@link #load(List)}, for an image that no VM uses yet. */
    public static void load(Download download, ChunkNode node, List<ChunkId> ids, Progress progress)
            throws IOException {
        RingTier tier = node.tier();
        if (hasPeers(node) || node.remote().isPresent()) {
            probe(
                    tier,
                    download.missing(ids).stream().filter(download::mayReuse).toList());
        }
        download.fetch(ids, progress);
        if (hasPeers(node)) {
            for (ChunkId id : ids) {
                tier.put(id, ByteBuffer.wrap(tier.fetch(id)));
            }
        }
        tier.sync();
    }

    private static boolean hasPeers(ChunkNode node) {
        return !node.currentRing().members().equals(Set.of(node.host()));
    }

    private static void probe(RingTier tier, List<ChunkId> ids) {
        for (List<ChunkId> batch : Batches.of(ids, PROBE_CHUNKS)) {
            try {
                tier.bringWithoutSupplies(batch).join();
            } catch (CompletionException e) {
                LOG.debug("the cluster lacks chunks of a pulled image: {}", Causes.text(e));
            }
        }
    }

    @Override
    public void close() {
        node.remove(this);
        download.cancel();
        lookup.shutdown();
        demand.shutdown();
    }
}
