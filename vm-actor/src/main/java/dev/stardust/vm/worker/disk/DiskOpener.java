package dev.stardust.vm.worker.disk;

import dev.stardust.chunk.crypto.Keyring;
import dev.stardust.chunk.store.SegmentReader;
import dev.stardust.chunk.tier.memory.MemoryTierReader;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.MachineDisk.Use;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.SharedMaps;
import dev.stardust.chunk.volume.TieredVolume;
import dev.stardust.chunk.volume.Volume;
import dev.stardust.vm.worker.mirror.CopyPaths;
import dev.stardust.vm.worker.protocol.DiskOps;
import dev.stardust.vm.worker.protocol.MissedExtents;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;

/**
 * Opens VM disks inside a worker. The disks read their chunks from the node's segment files, which the worker never
 * writes.
 */
public final class DiskOpener implements AutoCloseable {

    private final Path segments;
    private final Path shared;

    private final MemoryTierReader memory;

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
        memory = new MemoryTierReader(shared);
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
        return backend(
                files.delta() == null
                        ? base(ExtentMap.open(files.extents()), events)
                        : disk(files, readOnly ? Use.READ : Use.WRITE, events),
                events);
    }

    /**
     * Opens the copy of a mirror for writing.
     *
     * @param vm the VM's directory, which gets the socket for the node
     */
    public VolumeBlockBackend openMirror(CopyPaths copy, Path vm, DiskEvents events) throws IOException {
        boolean incoming = copy.isIncoming();
        VolumeBlockBackend backend = backend(disk(copy.layers(), incoming ? Use.FROZEN : Use.WRITE, events), events);
        try {
            backend.mirror(copy, copy.socket(vm), incoming ? () -> disk(copy.layers(), Use.WRITE, events) : null);
        } catch (IOException | RuntimeException e) {
            backend.close();
            throw e;
        }
        events.emit(DiskOps.MIRROR_OPENED, Map.of());
        return backend;
    }

    private MachineDisk disk(DiskLayers files, Use use, DiskEvents events) throws IOException {
        return MachineDisk.open(files, MachineDisk.BaseLayer.withOverlays(map -> base(map, events)), use);
    }

    private VolumeBlockBackend backend(Volume volume, DiskEvents events) {
        return new VolumeBlockBackend(volume, new VolumeContent(volume, shared, events, System::nanoTime));
    }

    private Volume base(ExtentMap named, DiskEvents events) throws IOException {
        ExtentMap map = preferShared(named);
        ManifestVolume own = ManifestVolume.of(
                map,
                reader(map.store()),
                new AwaitedExtents(MissedExtents.AWAITED, map.manifest(), events),
                new AwaitedExtents(MissedExtents.DAMAGED, map.manifest(), events));
        memory.refresh();
        return new TieredVolume(map, own, memory, new ReadReporter(map.manifest(), events));
    }

    /** Returns the shared map of the same manifest if there is one, because the node updates it when chunks move. */
    private ExtentMap preferShared(ExtentMap map) throws IOException {
        Path file = SharedMaps.file(segments, map.manifest());
        return !map.isLinked() && Files.exists(file) ? ExtentMap.open(file) : map;
    }

    /** Closes the segment readers. Close the disks first. */
    @Override
    public synchronized void close() throws IOException {
        for (SegmentReader reader : readers.values()) {
            reader.close();
        }
        readers.clear();
        memory.close();
    }

    private synchronized SegmentReader reader(UUID store) {
        return readers.computeIfAbsent(store, id -> new SegmentReader(segments, id, () -> Keyring.of(segments)));
    }
}
