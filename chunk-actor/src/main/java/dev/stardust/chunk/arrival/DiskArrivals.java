package dev.stardust.chunk.arrival;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.ArrivingMap;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.Daemons;
import java.io.IOException;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Loads disks lazily: fetches the missing chunks of disks that this host's VMs are already reading, and records each
 * chunk's location in the disks' extent maps. Failed fetches are retried as long as the disk is in use. Thread safe;
 * only {@link #close} blocks.
 */
public final class DiskArrivals implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DiskArrivals.class);

    /**
     * The limit of concurrent requests per disk for extents that readers wait for. One prefetch request runs in
     * addition.
     */
    private static final int MAX_CONCURRENT_FETCHES = 4;

    private static final int BATCH = 64;
    private static final long TICK_MS = 1_000;
    private static final long LOG_INTERVAL_NS = TimeUnit.MINUTES.toNanos(1);

    private final ChunkStore store;
    private final ChunkTier source;
    private final long quietNs;

    /** The only thread that accesses the state below. */
    private final ScheduledThreadPoolExecutor loop = new ScheduledThreadPoolExecutor(1, task -> {
        Thread thread = new Thread(task, "disk-arrivals");
        thread.setDaemon(true);
        return thread;
    });

    private final Map<ChunkId, Disk> disks = new HashMap<>();

    /** A disk with missing chunks. Each of its readers has its own extent map. */
    private static final class Disk {
        private final Manifest manifest;
        private final FetchOrder order;
        private final Map<Path, ArrivingMap> maps = new HashMap<>();
        private int awaitedUnderWay;
        private boolean aheadUnderWay;

        /** When a fetch failure was last logged; 0 if the last fetch succeeded. */
        private long troubleNs;

        Disk(Manifest manifest, FetchOrder order) {
            this.manifest = manifest;
            this.order = order;
        }
    }

    /**
     * Creates a loader without any disks.
     *
     * @param store this host's chunk store
     * @param source fetches chunks into that store
     * @param quietMs how long no reader must have waited for a disk before the rest of it is fetched
     */
    public DiskArrivals(ChunkStore store, ChunkTier source, long quietMs) {
        this.store = store;
        this.source = source;
        quietNs = TimeUnit.MILLISECONDS.toNanos(quietMs);
        var unused = loop.scheduleWithFixedDelay(this::tick, TICK_MS, TICK_MS, TimeUnit.MILLISECONDS);
    }

    /**
     * Starts fetching the missing chunks of a disk.
     *
     * @param extents one reader's extent map, written by {@code ExtentMap.writeArriving}; ignored if no chunk was
     *     missing then
     * @param root the id of the disk's manifest, which must be on this host
     */
    public void add(Path extents, ChunkId root) {
        loop.execute(() -> {
            try {
                Optional<ArrivingMap> map = ArrivingMap.open(extents, root);
                if (map.isPresent()) {
                    add(extents, map.get(), root, ManifestStore.read(root, store));
                }
            } catch (IOException e) {
                LOG.error("cannot start lazy loading of disk {}: {}", extents, e.getMessage());
            }
        });
    }

    private void add(Path extents, ArrivingMap map, ChunkId root, Manifest manifest) {
        BitSet lacking = new BitSet();
        for (int i = 0; i < manifest.count(); i++) {
            lacking.set(i, !recordLocation(manifest, i, Set.of(map)));
        }
        Disk disk = disks.computeIfAbsent(
                root, id -> new Disk(manifest, new FetchOrder(lacking, quietNs, System.nanoTime())));
        ArrivingMap before = disk.maps.put(extents, map);
        if (before != null) {
            close(before);
        }
        startFetches(disk);
    }

    /** Gives priority to extents that readers are waiting for. Unknown disks and extents are ignored. */
    public void want(ChunkId root, int[] extents) {
        order(root, order -> order.await(extents, System.nanoTime()));
    }

    /** Sets the extents to prefetch, in the order in which a boot reads them. Unknown disks and extents are ignored. */
    public void expect(ChunkId root, int[] extents) {
        order(root, order -> order.expect(extents));
    }

    private void order(ChunkId root, Consumer<FetchOrder> change) {
        loop.execute(() -> {
            Disk disk = disks.get(root);
            if (disk != null) {
                change.accept(disk.order);
                startFetches(disk);
            }
        });
    }

    /** Stops updating the extent maps in this directory, and stops loading disks that have no other reader. */
    public void release(Path folder) {
        loop.execute(() -> disks.values().removeIf(disk -> {
            disk.maps.entrySet().removeIf(map -> {
                boolean over = map.getKey().startsWith(folder);
                if (over) {
                    close(map.getValue());
                }
                return over;
            });
            return disk.maps.isEmpty();
        }));
    }

    /** Runs periodically: retries failed fetches and drops the disks that are complete. */
    private void tick() {
        disks.values().forEach(this::startFetches);
        disks.values().removeIf(disk -> {
            boolean whole = disk.order.isEmpty() && disk.awaitedUnderWay == 0 && !disk.aheadUnderWay;
            if (whole) {
                disk.maps.values().forEach(DiskArrivals::close);
            }
            return whole;
        });
    }

    /** Starts the next fetches, unless the request limit is reached or the disk has no readers. */
    private void startFetches(Disk disk) {
        if (disk.maps.isEmpty()) {
            return;
        }
        while (disk.awaitedUnderWay < MAX_CONCURRENT_FETCHES) {
            int[] batch = disk.order.takeAwaited(BATCH);
            if (batch.length == 0) {
                break;
            }
            disk.awaitedUnderWay++;
            fetch(disk, batch, came -> {
                disk.awaitedUnderWay--;
                startFetches(disk); // If the fetch failed, readers that still wait request the extents again.
            });
        }
        int[] batch = disk.aheadUnderWay ? new int[0] : disk.order.takePrefetch(BATCH, System.nanoTime());
        if (batch.length > 0) {
            disk.aheadUnderWay = true;
            fetch(disk, batch, came -> {
                disk.aheadUnderWay = false;
                if (came) {
                    startFetches(disk);
                }
            });
        }
    }

    /** @param then receives whether the whole batch was fetched */
    private void fetch(Disk disk, int[] batch, Consumer<Boolean> then) {
        Set<ChunkId> ids = IntStream.of(batch).mapToObj(disk.manifest::id).collect(Collectors.toSet());
        CompletionStage<Void> unused = source.bring(ids)
                .handleAsync(
                        (done, failure) -> {
                            for (int extent : batch) {
                                if (!recordLocation(disk.manifest, extent, disk.maps.values())) {
                                    disk.order.requeue(extent);
                                }
                            }
                            logFetchResult(disk, failure);
                            then.accept(failure == null);
                            return null;
                        },
                        loop);
    }

    /** Records the location of an extent's chunk in the maps. Returns whether the chunk is on this host. */
    private boolean recordLocation(Manifest manifest, int extent, Collection<ArrivingMap> maps) {
        boolean[] here = {false};
        try {
            store.locating(() -> {
                Optional<ChunkLocation> at = store.locateToKeep(manifest.id(extent));
                for (ArrivingMap map : at.isPresent() ? maps : List.<ArrivingMap>of()) {
                    map.put(extent, at.get());
                }
                here[0] = at.isPresent();
            });
        } catch (IOException e) {
            LOG.warn("cannot record the location of a fetched chunk in the disk's extent map: {}", e.getMessage());
        }
        return here[0];
    }

    /** Logs failures at most once a minute, and logs the recovery once. */
    private static void logFetchResult(Disk disk, Throwable failure) {
        if (failure == null && disk.troubleNs != 0) {
            disk.troubleNs = 0;
            LOG.info("lazy loading of disk {} has resumed", disk.maps.keySet());
        } else if (failure != null && (disk.troubleNs == 0 || System.nanoTime() - disk.troubleNs > LOG_INTERVAL_NS)) {
            disk.troubleNs = System.nanoTime();
            LOG.warn(
                    "cannot fetch the missing chunks of disk {}, retrying: {}",
                    disk.maps.keySet(),
                    Causes.text(failure));
        }
    }

    private static void close(ArrivingMap map) {
        try {
            map.close();
        } catch (IOException e) {
            LOG.warn("cannot close an extent map: {}", e.getMessage());
        }
    }

    /** Stops fetching. Readers of incomplete disks wait until a new loader takes over. */
    @Override
    public void close() {
        loop.execute(() -> {
            disks.values().forEach(disk -> disk.maps.values().forEach(DiskArrivals::close));
            disks.clear();
        });
        Daemons.finish(loop, "lazy loading of disks");
    }
}
