package dev.stardust.ops.member;

import dev.stardust.chunk.arrival.DiskArrivals;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.memory.MappedChunks;
import dev.stardust.chunk.memory.MemoryTier;
import dev.stardust.cluster.protocol.Daemons;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Loads the chunks that guests prefetch or map, as their workers report them. No method blocks. */
final class GuestChunks implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(GuestChunks.class);
    private static final long SWEEP_MS = 30_000;
    private static final int MAX_QUEUED = 64;

    private final DiskArrivals arrivals;
    private final MemoryTier memory;
    private final MappedChunks mapped;

    // Separate threads, so that no guest waits behind another guest's prefetch.
    private final ExecutorService prefetcher = droppingExecutor("guest-prefetch");
    private final ExecutorService mapper = droppingExecutor("guest-map");
    private final ScheduledExecutorService sweeper = Daemons.one("guest-map-sweep");

    /** Accessed only by the mapper's thread. */
    private boolean failing;

    GuestChunks(DiskArrivals arrivals, MemoryTier memory, MappedChunks mapped) {
        this.arrivals = arrivals;
        this.memory = memory;
        this.mapped = mapped;
        Daemons.every(sweeper, SWEEP_MS, "deleting unmapped chunks", this::sweep);
    }

    /** Requests may be dropped: a prefetch is a hint, and a worker repeats a request to map. */
    private static ExecutorService droppingExecutor(String name) {
        return new ThreadPoolExecutor(
                1,
                1,
                0,
                TimeUnit.SECONDS,
                new LinkedBlockingQueue<>(MAX_QUEUED),
                Daemons.named(name),
                new ThreadPoolExecutor.DiscardPolicy());
    }

    void prefetch(ChunkId root, int[] extents) {
        prefetcher.execute(() -> fetchOrElse(root, extents, memory::load));
    }

    void map(ChunkId root, int[] extents) {
        mapper.execute(() -> fetchOrElse(root, extents, this::createFile));
    }

    /** Starts to fetch the chunks that the host lacks, and passes the others to {@code local}. */
    private void fetchOrElse(ChunkId root, int[] extents, Consumer<ChunkId> local) {
        arrivals.maps().find(root).ifPresent(map -> {
            int[] valid =
                    IntStream.of(extents).filter(i -> i >= 0 && i < map.count()).toArray();
            int[] missing = IntStream.of(valid).filter(i -> !map.isHere(i)).toArray();
            if (missing.length > 0) {
                arrivals.want(root, missing);
            }
            IntStream.of(valid).filter(map::isHere).mapToObj(map::id).forEach(local);
        });
    }

    private void createFile(ChunkId id) {
        try {
            mapped.create(id);
            failing = false;
        } catch (IOException e) {
            if (!failing) {
                LOG.warn(
                        "cannot put chunk {} into shared memory, so each guest maps its own copy: {}",
                        id,
                        e.toString());
            }
            failing = true;
        }
    }

    private void sweep() {
        try {
            mapped.deleteUnused();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    @Override
    public void close() {
        Daemons.finish(prefetcher, "prefetching for guests");
        Daemons.finish(mapper, "mapping chunks for guests");
        Daemons.finish(sweeper, "deleting unmapped chunks");
    }
}
