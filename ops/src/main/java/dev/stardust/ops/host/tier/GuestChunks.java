package dev.stardust.ops.host.tier;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.tier.memory.MappedChunks;
import dev.stardust.chunk.tier.memory.MemoryTier;
import dev.stardust.chunk.volume.lazy.LazyDisks;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Loads the chunks that guests prefetch or map, as their workers report them. No method blocks. */
public final class GuestChunks implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(GuestChunks.class);
    private static final long SWEEP_MS = 30_000;
    private static final int MAX_QUEUED = 64;

    private final LazyDisks arrivals;
    private final MemoryTier memory;
    private final MappedChunks mapped;

    // Separate lanes, so that no guest waits behind another guest's prefetch. A full lane drops requests: a prefetch is
    // a hint, and a worker repeats a request to map.
    private final Lane prefetcher = Background.shared().lane("guest-prefetch", 1, MAX_QUEUED);
    private final Lane mapper = Background.shared().lane("guest-map", 1, MAX_QUEUED);
    private final Lane sweeper = Background.shared().lane("guest-map-sweep");

    /** Accessed only by the mapper. */
    private boolean failing;

    public GuestChunks(LazyDisks arrivals, MemoryTier memory, MappedChunks mapped) {
        this.arrivals = arrivals;
        this.memory = memory;
        this.mapped = mapped;
        sweeper.every(SWEEP_MS, "deleting unmapped chunks", this::sweep);
    }

    public void prefetch(ChunkId root, int[] extents) {
        prefetcher.offer(() -> fetchOrElse(root, extents, memory::load));
    }

    public void map(ChunkId root, int[] extents) {
        mapper.offer(() -> fetchOrElse(root, extents, this::createFile));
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
        prefetcher.finish();
        mapper.finish();
        sweeper.finish();
    }
}
