package dev.stardust.ops.host.disk;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.registry.published.ClusterDownload;
import dev.stardust.chunk.registry.published.Download;
import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.chunk.registry.published.ImageChunks;
import dev.stardust.chunk.registry.published.Repository;
import dev.stardust.chunk.registry.published.Site;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ImageLoad;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Roots;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/**
 * Completes the downloads of images that VMs already use ({@link ImageLoad}), and serves their missing chunks to all
 * hosts meanwhile. A download resumes after a restart, and on another host if this one is down.
 */
public final class ImageLoader implements AutoCloseable {
    private static final long POLL_MS = 500;
    private static final RetryPolicy LOADING =
            RetryPolicy.STEADY.increasing(Duration.ofSeconds(1), Duration.ofSeconds(30));
    private static final long REPORT_INTERVAL_NS = TimeUnit.MINUTES.toNanos(10);

    private final String hostId;
    private final Path data;
    private final StateCache stateCache;
    private final RaftKvStore kvStore;
    private final ChunkNode chunkNode;
    private final EventLog eventLog;
    private final Lane poller = Background.shared().lane("image-loads");
    /** Guarded by this. */
    private final Map<ImageLoad, Load> running = new HashMap<>();

    public ImageLoader(
            String hostId,
            Path data,
            StateCache stateCache,
            RaftKvStore kvStore,
            ChunkNode chunkNode,
            EventLog eventLog) {
        this.hostId = hostId;
        this.data = data;
        this.stateCache = stateCache;
        this.kvStore = kvStore;
        this.chunkNode = chunkNode;
        this.eventLog = eventLog;
        poller.every(POLL_MS, "loading images", () -> reconcile(Map.of()));
    }

    /** Continues a download whose entry is in this node's view. Its chunks are available when this returns. */
    public void adopt(ImageLoad entry, Download download) {
        reconcile(Map.of(entry, download));
    }

    private synchronized void reconcile(Map<ImageLoad, Download> opened) {
        ClusterState state = stateCache.now();
        Set<ImageLoad> obsolete = new HashSet<>(running.keySet());
        state.all(Kind.IMAGE_LOADS).forEach((disk, entry) -> {
            if (!poller.isShutdown() && entry.owner(state.living()).equals(hostId)) {
                boolean isNew = !obsolete.remove(entry);
                Load load = running.computeIfAbsent(entry, key -> new Load(disk, entry));
                if (opened.containsKey(entry)) {
                    load.offer(opened.get(entry));
                }
                if (isNew) {
                    Background.shared().run("image-load", load::run);
                }
            }
        });
        obsolete.forEach(entry -> running.remove(entry).stop());
    }

    private final class Load {
        private final String disk;
        private final ImageLoad entry;
        private final ImageAddress address;
        private final CountDownLatch stopped = new CountDownLatch(1);
        private volatile ClusterDownload supply;
        private long reportAtNs = System.nanoTime();

        Load(String disk, ImageLoad entry) {
            this.disk = disk;
            this.entry = entry;
            address = ImageAddress.parse(entry.address());
        }

        synchronized void offer(Download download) {
            if (supply == null && !isStopped()) {
                supply = new ClusterDownload(download, chunkNode);
                supply.offer();
            }
        }

        synchronized void stop() {
            stopped.countDown();
            if (supply != null) {
                supply.close();
            }
        }

        private boolean isStopped() {
            return stopped.getCount() == 0;
        }

        void run() {
            try {
                // Also repeats after a success, in case a pull has written the same entry again.
                for (long runs = 0; !stopped.await(LOADING.delay(runs).toMillis(), TimeUnit.MILLISECONDS); runs++) {
                    attempt();
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }

        private void attempt() {
            try {
                // A pull may write an equal entry while the roots are walked.
                Compare seen = stateCache.now().unchanged(Kind.IMAGE_LOADS, disk);
                if (!isNeeded()) {
                    finish(seen, "was cancelled, because nothing uses the image");
                    return;
                }
                if (supply == null) {
                    Repository repository = new Repository(Site.open(address.location(), System.getenv(), data));
                    offer(new Download(repository, repository.manifest(address.pinned()), chunkNode.store()));
                }
                if (!isStopped()) {
                    ImageChunks chunks = chunks();
                    supply.load(chunks.bootSet());
                    supply.load(chunks.rest());
                    finish(seen, "is complete");
                }
            } catch (IOException | RuntimeException e) {
                if (!isStopped() && System.nanoTime() - reportAtNs >= 0) {
                    reportAtNs = System.nanoTime() + REPORT_INTERVAL_NS;
                    event("is stalled and will be retried. VMs that read missing data wait: " + Causes.text(e));
                }
            }
        }

        private ImageChunks chunks() throws IOException {
            ChunkId bootSet = stateCache
                    .now()
                    .find(Kind.FIRST_READS, disk)
                    .map(ChunkId::ofHex)
                    .orElse(null);
            return ImageChunks.list(ChunkId.ofHex(disk), List.of(), bootSet, chunkNode.tier());
        }

        /** VMs, snapshots and volumes can outlive their image, and refer to its chunks through other manifests. */
        private boolean isNeeded() throws IOException {
            if (stateCache.now().all(Kind.IMAGES).values().stream()
                    .anyMatch(image -> image.manifest().equals(disk))) {
                return true;
            }
            Set<ChunkId> missing = new HashSet<>();
            for (ChunkId id : chunks().all()) {
                if (!chunkNode.store().has(id)) {
                    missing.add(id);
                }
            }
            int before = missing.size();
            Roots others = new Roots();
            kvStore.now().under("").stream()
                    .filter(other -> !other.key().startsWith(Kind.IMAGE_LOADS.key("")))
                    .forEach(others::add);
            others.forEach(chunkNode.tier(), missing::remove);
            return before == 0 || missing.size() < before;
        }

        private void finish(Compare seen, String outcome) {
            boolean removed = stateCache
                    .change(
                            "finishing the download of image " + address.name(),
                            state -> entry.removal(state, disk, seen))
                    .toCompletableFuture()
                    .join();
            if (removed) {
                event(outcome);
            }
        }

        private void event(String text) {
            eventLog.add("cluster", "", "the download of " + address.pinnedTo(null) + " " + text);
        }
    }

    @Override
    public synchronized void close() {
        poller.shutdown();
        running.values().forEach(Load::stop);
        running.clear();
    }
}
