package dev.stardust.chunk.arrival;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.MendNote;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.Daemons;
import java.io.IOException;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ScheduledExecutorService;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Mends chunks that readers of disks have found damaged: each is set aside, brought again from a copy, and its new place told by a
 * {@link MendNote}. For any thread; nothing but closing blocks the caller.
 */
public final class DiskMender implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DiskMender.class);

    private final ChunkStore store;
    private final ChunkTier source;
    private final ScheduledExecutorService thread = Daemons.one("disk-mender");

    // Of the thread alone.
    private final Set<ChunkId> underWay = new HashSet<>();
    /** Damage seldom comes alone, and a manifest is large. */
    private Manifest last;

    private ChunkId lastRoot;

    /**
     * Forgets the notes of the one before: readers that still need one ask again.
     *
     * @param store this host's
     * @param source brings chunks there
     */
    public DiskMender(ChunkStore store, ChunkTier source) throws IOException {
        this.store = store;
        this.source = source;
        MendNote.clear(store.folder());
    }

    /** A reader cannot read these extents of the disk with that manifest; unknown ones are passed over. */
    public void mend(ChunkId root, int[] extents) {
        thread.execute(() -> {
            try {
                // A worker is not believed: it gets nothing of a disk that is not on this host.
                if (store.has(root)) {
                    Manifest manifest = manifest(root);
                    IntStream.of(extents)
                            .filter(i -> i >= 0 && i < manifest.count())
                            .mapToObj(manifest::id)
                            .filter(underWay::add)
                            .forEach(this::mend);
                }
            } catch (IOException e) {
                LOG.warn("the disk {} cannot be mended: {}", root, e.getMessage());
            }
        });
    }

    private Manifest manifest(ChunkId root) throws IOException {
        if (!root.equals(lastRoot)) {
            last = ManifestStore.read(root, source);
            lastRoot = root;
        }
        return last;
    }

    private void mend(ChunkId id) {
        try {
            var unused = store.get(id); // Which sets it aside if it is damaged.
        } catch (IOException e) {
            LOG.warn("asking other hosts for a chunk that a guest waits for: {}", e.getMessage());
        }
        var unused = source.bring(Set.of(id)).whenCompleteAsync((brought, failure) -> tell(id, failure), thread);
    }

    private void tell(ChunkId id, Throwable failure) {
        underWay.remove(id);
        if (failure != null) {
            LOG.error(
                    "a guest gets an error of its disk; start the hosts that are away, or import its image again: {}",
                    Causes.text(failure));
        }
        try {
            MendNote.of(store.locateToKeep(id)).write(store.folder(), id);
        } catch (IOException e) {
            LOG.warn("readers cannot be told what became of chunk {}: {}", id, e.getMessage());
        }
    }

    /** What was asked for and is not answered is asked for again. */
    @Override
    public void close() {
        Daemons.finish(thread, "mending chunks");
    }
}
