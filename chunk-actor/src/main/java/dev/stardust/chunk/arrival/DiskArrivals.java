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
 * Brings the chunks of disks that machines of this host read already, and notes in their extent maps where they lie. What does not
 * come is tried again for as long as the disk is there. For any thread; nothing but closing blocks the caller.
 */
public final class DiskArrivals implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DiskArrivals.class);

    /** What a reader waits for comes in at most so many requests at once for each disk, beside one of what nobody waits for. */
    private static final int AT_ONCE = 4;

    private static final int BATCH = 64;
    private static final long TICK_MS = 1_000;
    private static final long TELL_AGAIN_NS = TimeUnit.MINUTES.toNanos(1);

    private final ChunkStore store;
    private final ChunkTier source;
    private final long quietNs;

    /** The one thread that keeps what follows. */
    private final ScheduledThreadPoolExecutor loop = new ScheduledThreadPoolExecutor(1, task -> {
        Thread thread = new Thread(task, "disk-arrivals");
        thread.setDaemon(true);
        return thread;
    });

    private final Map<ChunkId, Disk> disks = new HashMap<>();

    /** A disk of which chunks are missing; all its readers have a map of their own. */
    private static final class Disk {
        private final Manifest manifest;
        private final ArrivalOrder order;
        private final Map<Path, ArrivingMap> maps = new HashMap<>();
        private int awaitedUnderWay;
        private boolean aheadUnderWay;

        /** When it was last said that it lacks what does not come; 0 if that is not so. */
        private long troubleNs;

        Disk(Manifest manifest, ArrivalOrder order) {
            this.manifest = manifest;
            this.order = order;
        }
    }

    /**
     * None yet.
     *
     * @param store this host's
     * @param source brings chunks there
     * @param quietMs how long nobody must have waited for a part of a disk before the rest of it comes
     */
    public DiskArrivals(ChunkStore store, ChunkTier source, long quietMs) {
        this.store = store;
        this.source = source;
        quietNs = TimeUnit.MILLISECONDS.toNanos(quietMs);
        var unused = loop.scheduleWithFixedDelay(this::tick, TICK_MS, TICK_MS, TimeUnit.MILLISECONDS);
    }

    /**
     * Brings what a disk lacks from now on.
     *
     * @param extents its map for one reader, made by {@code ExtentMap.writeArriving}; nothing is done if it lacked nothing then
     * @param root of its manifest, which is here
     */
    public void add(Path extents, ChunkId root) {
        loop.execute(() -> {
            try {
                Optional<ArrivingMap> map = ArrivingMap.open(extents, root);
                if (map.isPresent()) {
                    add(extents, map.get(), root, ManifestStore.read(root, store));
                }
            } catch (IOException e) {
                LOG.error("what the disk {} lacks cannot be brought: {}", extents, e.getMessage());
            }
        });
    }

    private void add(Path extents, ArrivingMap map, ChunkId root, Manifest manifest) {
        BitSet lacking = new BitSet();
        for (int i = 0; i < manifest.count(); i++) {
            lacking.set(i, !note(manifest, i, Set.of(map)));
        }
        Disk disk = disks.computeIfAbsent(
                root, id -> new Disk(manifest, new ArrivalOrder(lacking, quietNs, System.nanoTime())));
        ArrivingMap before = disk.maps.put(extents, map);
        if (before != null) {
            close(before);
        }
        goOn(disk);
    }

    /** Notes that readers wait for extents of a disk; unknown ones are passed over. */
    public void want(ChunkId root, int[] extents) {
        order(root, order -> order.await(extents, System.nanoTime()));
    }

    /** Notes what starts from a disk read first, in order; unknown ones are passed over. */
    public void expect(ChunkId root, int[] extents) {
        order(root, order -> order.expect(extents));
    }

    private void order(ChunkId root, Consumer<ArrivalOrder> change) {
        loop.execute(() -> {
            Disk disk = disks.get(root);
            if (disk != null) {
                change.accept(disk.order);
                goOn(disk);
            }
        });
    }

    /** Nobody reads the disks any more whose maps are in that folder. */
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

    /** Looks after all disks now and then: what did not come is due again, and one that is here whole needs nothing more. */
    private void tick() {
        disks.values().forEach(this::goOn);
        disks.values().removeIf(disk -> {
            boolean whole = disk.order.isEmpty() && disk.awaitedUnderWay == 0 && !disk.aheadUnderWay;
            if (whole) {
                disk.maps.values().forEach(DiskArrivals::close);
            }
            return whole;
        });
    }

    /** Asks for what is next, unless enough is under way or nobody reads the disk any more. */
    private void goOn(Disk disk) {
        if (disk.maps.isEmpty()) {
            return;
        }
        while (disk.awaitedUnderWay < AT_ONCE) {
            int[] batch = disk.order.takeAwaited(BATCH);
            if (batch.length == 0) {
                break;
            }
            disk.awaitedUnderWay++;
            bring(disk, batch, came -> {
                disk.awaitedUnderWay--;
                goOn(disk); // Who still waits for what did not come asks again.
            });
        }
        int[] batch = disk.aheadUnderWay ? new int[0] : disk.order.takeAhead(BATCH, System.nanoTime());
        if (batch.length > 0) {
            disk.aheadUnderWay = true;
            bring(disk, batch, came -> {
                disk.aheadUnderWay = false;
                if (came) {
                    goOn(disk);
                }
            });
        }
    }

    /** @param then hears whether all have come */
    private void bring(Disk disk, int[] batch, Consumer<Boolean> then) {
        Set<ChunkId> ids = IntStream.of(batch).mapToObj(disk.manifest::id).collect(Collectors.toSet());
        CompletionStage<Void> unused = source.bring(ids)
                .handleAsync(
                        (done, failure) -> {
                            for (int extent : batch) {
                                if (!note(disk.manifest, extent, disk.maps.values())) {
                                    disk.order.giveBack(extent);
                                }
                            }
                            tell(disk, failure);
                            then.accept(failure == null);
                            return null;
                        },
                        loop);
    }

    /** Notes in maps where the chunk of an extent lies; whether it is here. */
    private boolean note(Manifest manifest, int extent, Collection<ArrivingMap> maps) {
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
            LOG.warn("a chunk that has come is not noted: {}", e.getMessage());
        }
        return here[0];
    }

    /** Says once a minute what is wrong, and once when it is not any more. */
    private static void tell(Disk disk, Throwable failure) {
        if (failure == null && disk.troubleNs != 0) {
            disk.troubleNs = 0;
            LOG.info("what the disk {} lacks comes again", disk.maps.keySet());
        } else if (failure != null && (disk.troubleNs == 0 || System.nanoTime() - disk.troubleNs > TELL_AGAIN_NS)) {
            disk.troubleNs = System.nanoTime();
            LOG.warn("what the disk {} lacks does not come: {}", disk.maps.keySet(), Causes.text(failure));
        }
    }

    private static void close(ArrivingMap map) {
        try {
            map.close();
        } catch (IOException e) {
            LOG.warn("cannot close an extent map: {}", e.getMessage());
        }
    }

    /** Brings no more. Who reads such a disk waits for the next one of these. */
    @Override
    public void close() {
        loop.execute(() -> {
            disks.values().forEach(disk -> disk.maps.values().forEach(DiskArrivals::close));
            disks.clear();
        });
        Daemons.finish(loop, "bringing disks");
    }
}
