package dev.stardust.chunk.volume.lazy;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkLocation;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.LazyMap;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Loads disks lazily: fetches the missing chunks of disks that this host's VMs are already reading, and records each
 * chunk's location in the disks' extent maps. Failed fetches are retried as long as the disk is in use. Thread safe;
 * only {@link #link} and {@link #close} block.
 */
public final class LazyDisks implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LazyDisks.class);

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

    /** Only its tasks access the state below. */
    private final Lane loop = Background.shared().lane("disk-arrivals");

    private final Map<ChunkId, Disk> disks = new HashMap<>();

    private final SharedMaps shared;
    /** The manifest of each extent map that was added. Any thread may use it. */
    private final Map<Path, ChunkId> addedRoots = new ConcurrentHashMap<>();

    private volatile BooleanSupplier hasSpace = () -> true;

    /** A disk with missing chunks. */
    private static final class Disk {
        private final ChunkId root;
        private final int count;
        private final IntFunction<ChunkId> ids;
        private final FetchOrder order;
        private final BitSet fetching = new BitSet();

        /** The extent map of each reader. Without a reader, only awaited extents are fetched. */
        private final Set<Path> readers = new HashSet<>();

        /** Those of the readers' maps that are not links to the shared one. */
        private final Map<Path, LazyMap> maps = new HashMap<>();

        private int awaitedUnderWay;
        private boolean aheadUnderWay;

        /** When a fetch failure was last logged; 0 if the last fetch succeeded. */
        private long troubleNs;

        Disk(ChunkId root, int count, IntFunction<ChunkId> ids, FetchOrder order) {
            this.root = root;
            this.count = count;
            this.ids = ids;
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
    public LazyDisks(ChunkStore store, ChunkTier source, long quietMs) {
        this.store = store;
        this.source = source;
        shared = new SharedMaps(store);
        quietNs = TimeUnit.MILLISECONDS.toNanos(quietMs);
        loop.every(TICK_MS, "lazy loading of disks", this::tick);
    }

    /**
     * Starts fetching the missing chunks of a disk.
     *
     * @param extents one reader's extent map, written by {@code ExtentMap.writeArriving}; ignored if no chunk was
     *     missing then
     * @param root the id of the disk's manifest, which must be on this host
     */
    public void add(Path extents, ChunkId root) {
        addedRoots.put(extents, root);
        loop.execute(() -> {
            try {
                Optional<ExtentMap> common = shared.refresh(root);
                if (Files.isSymbolicLink(extents)) {
                    common.ifPresent(map -> addShared(extents, map));
                    return;
                }
                Optional<LazyMap> map = LazyMap.open(extents, root);
                if (map.isPresent()) {
                    addPrivate(extents, map.get(), root, ManifestStore.read(root, store));
                }
            } catch (IOException e) {
                LOG.error("cannot start lazy loading of disk {}: {}", extents, e.getMessage());
            }
        });
    }

    /** Links a disk to its shared map, and then acts like {@link #add}. Blocks. */
    public void link(Path extents, Manifest manifest, ChunkId root) throws IOException {
        shared.link(extents, manifest, root);
        shared.find(root).ifPresentOrElse(map -> loop.execute(() -> addShared(extents, map)), () -> add(extents, root));
    }

    public SharedMaps maps() {
        return shared;
    }

    /**
     * Returns the manifest that the node has put at this path. Ignores file contents, because a worker can write them.
     * A worker cannot create links.
     */
    public Optional<ChunkId> rootAt(Path extents) throws IOException {
        return SharedMaps.linkedRoot(extents).or(() -> Optional.ofNullable(addedRoots.get(extents)));
    }

    /** Loads the unread rest of disks only while the condition holds. */
    public void completeDisksWhile(BooleanSupplier condition) {
        hasSpace = condition;
    }

    private void addShared(Path extents, ExtentMap map) {
        try {
            startFetches(register(extents, disk(map), shared.missing(map).stream()));
        } catch (IOException e) {
            LOG.error("cannot start lazy loading of disk {}: {}", extents, e.getMessage());
        }
    }

    private void addPrivate(Path extents, LazyMap map, ChunkId root, Manifest manifest) {
        Disk disk = register(
                extents,
                disk(root, manifest.count(), manifest::id),
                IntStream.range(0, manifest.count()).filter(i -> !recordLocation(manifest.id(i), i, Set.of(map))));
        LazyMap before = disk.maps.put(extents, map);
        if (before != null) {
            close(before);
        }
        startFetches(disk);
    }

    private static Disk register(Path reader, Disk disk, IntStream missing) {
        disk.readers.add(reader);
        requeue(disk, missing);
        return disk;
    }

    private static void requeue(Disk disk, IntStream extents) {
        extents.filter(i -> i >= 0 && i < disk.count && !disk.fetching.get(i)).forEach(disk.order::requeue);
    }

    private Disk disk(ExtentMap map) {
        return disk(map.manifest(), map.count(), map::id);
    }

    private Disk disk(ChunkId root, int count, IntFunction<ChunkId> ids) {
        return disks.computeIfAbsent(
                root, id -> new Disk(root, count, ids, new FetchOrder(new BitSet(), quietNs, System.nanoTime())));
    }

    /** Fetches extents that readers are waiting for, also evicted ones. Unknown disks and extents are ignored. */
    public void want(ChunkId root, int[] extents) {
        loop.execute(() -> {
            shared.find(root).ifPresent(map -> requeue(disk(map), IntStream.of(extents)));
            Disk disk = disks.get(root);
            if (disk != null) {
                disk.order.await(extents, System.nanoTime());
                startFetches(disk);
            }
        });
    }

    /** Sets the extents to prefetch, in the order in which a boot reads them. Unknown disks and extents are ignored. */
    public void expect(ChunkId root, int[] extents) {

        loop.execute(() -> {
            Disk disk = disks.get(root);
            if (disk != null) {
                disk.order.expect(extents);
                startFetches(disk);
            }
        });
    }

    /** Stops updating the extent maps in this directory, and stops loading disks that have no other reader. */
    public void release(Path directory) {
        addedRoots.keySet().removeIf(map -> map.startsWith(directory));
        loop.execute(() -> disks.values().forEach(disk -> {
            disk.maps.entrySet().removeIf(map -> {
                boolean over = map.getKey().startsWith(directory);
                if (over) {
                    close(map.getValue());
                }
                return over;
            });
            disk.readers.removeIf(reader -> reader.startsWith(directory));
        }));
    }

    /** Runs periodically: retries failed fetches and drops the disks that are complete. */
    private void tick() {
        disks.values().forEach(this::startFetches);
        disks.values().removeIf(disk -> {
            boolean whole = (disk.order.isEmpty()
                            || (disk.readers.isEmpty() && disk.troubleNs == 0)
                            || (disk.maps.isEmpty() && shared.find(disk.root).isEmpty()))
                    && disk.awaitedUnderWay == 0
                    && !disk.aheadUnderWay;
            if (whole) {
                disk.maps.values().forEach(LazyDisks::close);
            }
            return whole;
        });
    }

    /** Starts the next fetches, unless the request limit is reached . */
    private void startFetches(Disk disk) {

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
        if (!hasSpace.getAsBoolean()) {
            disk.order.postponeRest(System.nanoTime());
        }
        int[] batch = disk.aheadUnderWay || disk.readers.isEmpty()
                ? new int[0]
                : disk.order.takePrefetch(BATCH, System.nanoTime());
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
        Set<ChunkId> ids = IntStream.of(batch).mapToObj(disk.ids).collect(Collectors.toSet());
        IntStream.of(batch).forEach(disk.fetching::set);
        CompletionStage<Void> unused = source.bring(ids)
                .handleAsync(
                        (done, failure) -> {
                            for (int extent : batch) {
                                disk.fetching.clear(extent);
                                if (!recordLocation(disk.ids.apply(extent), extent, disk.maps.values())) {
                                    disk.order.requeue(extent);
                                }
                            }
                            refreshShared(disk.root, batch);
                            logFetchResult(disk, failure);
                            then.accept(failure == null);
                            return null;
                        },
                        loop);
    }

    private void refreshShared(ChunkId root, int[] extents) {
        try {
            shared.refresh(root, extents);
        } catch (IOException e) {
            LOG.warn("cannot record the locations of fetched chunks of disk {}: {}", root, e.getMessage());
        }
    }

    /** Records the location of an extent's chunk in the maps. Returns whether the chunk is on this host. */
    private boolean recordLocation(ChunkId id, int extent, Collection<LazyMap> maps) {
        boolean[] here = {false};
        try {
            store.collector().locating(() -> {
                Optional<ChunkLocation> at = store.locateToKeep(id);
                for (LazyMap map : at.isPresent() ? maps : List.<LazyMap>of()) {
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
            LOG.info("lazy loading of disk {} has resumed", disk.readers);
        } else if (failure != null && (disk.troubleNs == 0 || System.nanoTime() - disk.troubleNs > LOG_INTERVAL_NS)) {
            disk.troubleNs = System.nanoTime();
            LOG.warn(
                    "cannot fetch the missing chunks of disk {}, retrying: {}",
                    disk.readers.isEmpty() ? disk.root : disk.readers,
                    Causes.text(failure));
        }
    }

    private static void close(LazyMap map) {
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
            disks.values().forEach(disk -> disk.maps.values().forEach(LazyDisks::close));
            disks.clear();
        });
        loop.finish();
    }
}
