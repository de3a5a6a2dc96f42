package dev.stardust.chunk.volume.lazy;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.RepairNote;
import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Repairs chunks that a disk read found damaged: quarantines the chunk, fetches it again from a replica, and publishes
 * its new location to the workers in a {@link RepairNote}. Thread safe; only {@link #close} blocks.
 */
public final class DiskRepairer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DiskRepairer.class);

    /** The number of neighbouring extents that move together, about 4 MiB. */
    private static final int WINDOW = 128;

    private final ChunkStore store;
    private final ChunkTier source;
    private final SharedMaps maps;
    private final BooleanSupplier hasRemote;
    private final Lane lane = Background.shared().lane("disk-mender");

    // Accessed only on the repair lane.
    private final Set<ChunkId> underWay = new HashSet<>();
    /** The last manifest is cached: damage often affects several chunks of a disk, and manifests are large. */
    private Manifest last;

    private ChunkId lastRoot;

    /**
     * @param hasRemote whether there is a remote tier, for which readers wait instead of getting an I/O error
     */
    public DiskRepairer(ChunkStore store, ChunkTier source, SharedMaps maps, BooleanSupplier hasRemote)
            throws IOException {
        this.maps = maps;
        this.hasRemote = hasRemote;
        this.store = store;
        this.source = source;
        RepairNote.clear(store.directory());
    }

    /** Repairs the unreadable extents of the disk with manifest {@code root}. Unknown disks and extents are ignored. */
    public void repairExtents(ChunkId root, int[] extents) {
        lane.execute(() -> {
            try {
                // Workers are not trusted: they cannot request chunks of a disk that is not on this host.
                if (store.has(root) || maps.find(root).isPresent()) {
                    Manifest manifest = manifest(root);
                    IntStream.of(extents)
                            .filter(i -> i >= 0 && i < manifest.count())
                            .filter(i -> underWay.add(manifest.id(i)))
                            .forEach(i -> repair(manifest.id(i), window(manifest, i)));
                }
            } catch (IOException | UncheckedIOException e) {
                LOG.warn("cannot repair the damaged chunks of disk {}: {}", root, e.getMessage());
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

    private static List<ChunkId> window(Manifest manifest, int extent) {
        int first = extent - extent % WINDOW;
        return IntStream.range(first, Math.min(manifest.count(), first + WINDOW))
                .mapToObj(manifest::id)
                .toList();
    }

    /** A worker's sandbox does not allow a tier's directory that was added after the worker started. */
    private void moveToMainDirectory(List<ChunkId> ids) throws IOException {
        List<ChunkId> elsewhere =
                ids.stream().filter(id -> !isInMainDirectory(id)).toList();
        store.mover().move(elsewhere, SegmentDirectory.MAIN, maps::redirect);
        for (ChunkId id : elsewhere) {
            var unused = store.get(id); // The read keeps the chunk from moving back at once.
        }
    }

    private boolean isInMainDirectory(ChunkId id) {
        return store.mover().directoryOf(id).orElse(SegmentDirectory.MAIN) == SegmentDirectory.MAIN;
    }

    private void repair(ChunkId id, List<ChunkId> nearby) {
        try {
            var unused = store.get(id); // The read quarantines the chunk if it is damaged.
        } catch (IOException e) {
            LOG.warn(
                    "a guest is waiting for an unreadable chunk, fetching a replica from another host: {}",
                    e.getMessage());
        }
        var unused = source.bring(Set.of(id))
                .whenCompleteAsync((brought, failure) -> publishResult(id, nearby, failure), lane);
    }

    private void publishResult(ChunkId id, List<ChunkId> nearby, Throwable failure) {
        underWay.remove(id);
        if (failure != null && !hasRemote.getAsBoolean()) {
            LOG.error(
                    "cannot repair a damaged chunk, so a guest gets a disk I/O error; start the hosts that are"
                            + " down, or import the VM's image again: {}",
                    Causes.text(failure));
        }
        try {
            if (failure == null || hasRemote.getAsBoolean()) {
                maps.redirect(Set.of(id));
            }
            if (!isInMainDirectory(id)) {
                try {
                    moveToMainDirectory(nearby);
                } catch (IOException e) {
                    LOG.warn("cannot move a chunk that a guest waits for to the data directory: {}", e.getMessage());
                }
            }
            RepairNote.of(store.locateToKeep(id)).write(store.directory(), id);
        } catch (IOException e) {
            LOG.warn("cannot report the result of repairing chunk {} to the workers: {}", id, e.getMessage());
        }
    }

    /** Stops repairing. Readers repeat the requests that got no response. */
    @Override
    public void close() {
        lane.finish();
    }
}
