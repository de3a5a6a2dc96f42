package dev.stardust.vm.disk;

import dev.stardust.chunk.memory.SharedView;
import dev.stardust.chunk.store.SegmentReader;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.MachineDisk.Use;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.SharedVolume;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.vm.worker.EventSink;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Opens VM disks inside a worker. The disks read their chunks from the node's segment files, which the worker never
 * writes.
 */
public final class DiskOpener implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(DiskOpener.class);

    private final Path segments;

    /** The directory of the shared disk cache, or null if there is none. */
    private final Path shared;

    private final Map<UUID, SegmentReader> readers = new HashMap<>();

    /** Reads chunks from the segment files in that directory, which need not exist until a disk is opened. */
    public DiskOpener(Path segments) {
        this(segments, null);
    }

    /**
     * Also reads from the node's shared disk cache where possible.
     *
     * @param shared the cache directory, which need not exist
     */
    public DiskOpener(Path segments, Path shared) {
        this.segments = segments;
        this.shared = shared;
    }

    /**
     * Opens a disk with a single layer.
     *
     * @param extents its extent map, written by the node
     * @param delta the file for the guest's writes, created if missing; for a read-only disk, the file with earlier
     *     writes or null
     * @throws IOException with a message for the user; nothing stays open
     */
    public VolumeBlockBackend open(Path extents, Path delta, boolean readOnly) throws IOException {
        return openLayers(new DiskLayers(extents, delta, 0, 0), readOnly, (name, body) -> {});
    }

    /**
     * Opens a disk with any number of layers.
     *
     * @param events receives {@link MissedExtents} events
     */
    public VolumeBlockBackend openLayers(DiskLayers files, boolean readOnly, DiskEvents events) throws IOException {
        return new VolumeBlockBackend(
                files.delta() == null
                        ? base(ExtentMap.open(files.extents()), events)
                        : MachineDisk.open(
                                files,
                                MachineDisk.Ground.withOverlays(map -> base(map, events)),
                                readOnly ? Use.READ : Use.WRITE));
    }

    /**
     * Opens a disk with any number of layers.
     *
     * @deprecated use {@link #openLayers}
     */
    @Deprecated
    @SuppressWarnings("InlineMeSuggester")
    public VolumeBlockBackend open(DiskLayers files, boolean readOnly, EventSink events) throws IOException {
        return openLayers(files, readOnly, events::emit);
    }

    private Volume base(ExtentMap map, DiskEvents events) throws IOException {
        ManifestVolume own = ManifestVolume.of(
                map,
                reader(map.store()),
                new AwaitedExtents(MissedExtents.AWAITED, map.manifest(), events),
                new AwaitedExtents(MissedExtents.DAMAGED, map.manifest(), events));
        Optional<SharedView> view = sharedView(map);
        return view.isPresent() ? SharedVolume.of(own, view.get(), new SharedMisses(map.manifest(), events)) : own;
    }

    /** The shared cache is optional, so a failure to open it is only logged. */
    private Optional<SharedView> sharedView(ExtentMap map) {
        if (shared == null) {
            return Optional.empty();
        }
        try {
            return SharedView.open(shared, map.manifest(), map.sizeBytes(), map.count());
        } catch (IOException e) {
            LOG.info("opening a disk without the shared cache: {}", e.getMessage());
            return Optional.empty();
        }
    }

    /** Closes the segment readers. Close the disks first. */
    @Override
    public synchronized void close() throws IOException {
        for (SegmentReader reader : readers.values()) {
            reader.close();
        }
        readers.clear();
    }

    private synchronized SegmentReader reader(UUID store) {
        return readers.computeIfAbsent(store, id -> new SegmentReader(segments, id));
    }
}
