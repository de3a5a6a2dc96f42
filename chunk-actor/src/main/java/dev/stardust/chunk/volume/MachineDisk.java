package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.ChunkSink;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongConsumer;

/**
 * A VM's writable disk, stored as copy-on-write layers ({@link DiskLayers}) over chunks. For a snapshot, the top layer
 * can be frozen instantly while the VM runs. The frozen layers are then sealed into chunks, which replace them. Thread
 * safe.
 */
public final class MachineDisk implements Volume {
    /** The access mode, which determines who else may open the disk. */
    public enum Use {
        /** Exclusive access. */
        WRITE,
        /** Shared with other readers. */
        READ,
        /** No locking, because the layers are frozen. */
        FROZEN
    }

    /** Opens the read-only chunks at the bottom of the disk. */
    @FunctionalInterface
    public interface Ground {
        /** Returns the volume that the extent map describes. */
        Volume open(ExtentMap map) throws IOException;

        /** Returns the volume of an overlay ({@link OverlayFiles}). It fails unless the ground can open any map. */
        default Volume openOverlay(ExtentMap map) throws IOException {
            throw new IOException(
                    "cannot open the disk: it has deduplicated writes, which this reader does not support");
        }

        /** Returns a ground that reads chunks by their ids. */
        static Ground of(ChunkReader chunks) {
            return withOverlays(map -> new TierVolume(map, chunks));
        }

        /** Returns a ground that also opens overlays with {@code anyMap}. */
        static Ground withOverlays(Ground anyMap) {
            return new Ground() {
                @Override
                public Volume open(ExtentMap map) throws IOException {
                    return anyMap.open(map);
                }

                @Override
                public Volume openOverlay(ExtentMap map) throws IOException {
                    return anyMap.open(map);
                }
            };
        }
    }

    private static final int THAWED_BLOCKS = 4096;
    private static final long REST_NS = 1_000_000;

    private final DiskLayers files;
    private final Ground grounds;
    private final Use use;

    /** The layers above the chunks, by number. */
    private final TreeMap<Integer, DeltaVolume> layers = new TreeMap<>();

    /** Layer 0. After a rebase it holds no data, and only records which blocks were written before the rebase. */
    private DeltaVolume first;

    private volatile OverlaidVolume ground;
    private volatile DeltaVolume top;

    /** Held while lower layers are merged or rebased. Acquire it before the lock on this. */
    private final Object maintenanceLock = new Object();

    private final DiskDeduplication deduplication = new DiskDeduplication(this, maintenanceLock);

    /** The next top layer, created in advance. */
    private DeltaVolume next;

    /** Null unless the disk is growing. */
    private DiskMirror mirror;

    private volatile boolean closing;
    private boolean closed;

    private MachineDisk(DiskLayers files, Ground grounds, Use use) {
        this.files = files;
        this.grounds = grounds;
        this.use = use;
    }

    /**
     * Opens a disk. In write mode, creates the first delta if it is missing.
     *
     * @throws CorruptChunkException if a file is damaged or missing
     * @throws IOException if the disk is open in a conflicting mode
     */
    public static MachineDisk open(DiskLayers files, Ground grounds, Use use) throws IOException {
        MachineDisk disk = new MachineDisk(files, grounds, use);
        try {
            disk.open();
            return disk;
        } catch (IOException | RuntimeException e) {
            disk.closeFiles(new ArrayList<>());
            throw e;
        }
    }

    /** Whether the disk was opened for writing. */
    public boolean isWritable() {
        return use == Use.WRITE;
    }

    private void open() throws IOException {
        ExtentMap map = ExtentMap.open(files.extents(files.ground()));
        ground = new OverlaidVolume(grounds.open(map));
        Optional<OverlayFiles> overlay = OverlayFiles.active(files);
        if (overlay.isPresent()) {
            requireDelta(files.ground());
            ExtentMap sparse = ExtentMap.open(overlay.get().extents());
            ground.overlay(sparse, openOverlay(sparse));
        }
        Volume below = ground;
        for (int n = files.ground(); n <= files.top(); n++) {
            if (n < files.top()) {
                requireDelta(n);
            }
            top = delta(n, below, DiskLayers.below(n, map.manifest()));
            layers.put(n, top);
            below = top;
        }
        if (files.ground() == 0) {
            first = layers.get(0);
            return;
        }
        requireDelta(0);
        first = delta(0, ground, null);
        if (use == Use.WRITE) {
            deleteLayersBelow(files.ground()); // Completes a rebase that a crash interrupted.
            freeSpace();
        }
    }

    Volume openOverlay(ExtentMap map) throws IOException {
        if (map.sizeBytes() > ground.sizeBytes()) {
            throw new CorruptChunkException("the overlay of " + files.delta() + " belongs to a larger disk");
        }
        return grounds.openOverlay(map);
    }

    private void requireDelta(int layer) throws CorruptChunkException {
        if (!Files.exists(files.delta(layer))) {
            throw new CorruptChunkException(
                    "cannot open the disk: its layer file " + files.delta(layer) + " is missing");
        }
    }

    private DeltaVolume delta(int layer, Volume below, ChunkId id) throws IOException {
        return switch (use) {
            case WRITE -> DeltaVolume.open(files.delta(layer), below, id).leavingHeadroom();
            case READ -> DeltaVolume.openReadOnly(files.delta(layer), below, id);
            case FROZEN -> DeltaVolume.openFrozen(files.delta(layer), below, id);
        };
    }

    @Override
    public long sizeBytes() {
        return top.sizeBytes();
    }

    @Override
    public void read(long offset, long address, int length) throws IOException {
        DeltaVolume now = top;
        try {
            now.read(offset, address, length);
        } catch (IOException e) {
            if (now == top) {
                throw e;
            }
        }
        if (now != top) {
            read(offset, address, length); // The layer may have been closed or emptied during the read.
        }
    }

    @Override
    public synchronized long extent(long offset, long length) throws IOException {
        return top.extent(offset, length);
    }

    @Override
    public synchronized void write(long offset, long address, int length) throws IOException {
        top.write(offset, address, length);
        changed(offset, length);
    }

    @Override
    public synchronized void zero(long offset, long length) throws IOException {
        top.zero(offset, length);
        changed(offset, length);
    }

    private void changed(long offset, long length) {
        deduplication.written(offset, length);
        if (mirror != null) {
            mirror.changed(offset, length);
        }
    }

    /** {@inheritDoc} This includes writes to layers that have since been frozen. */
    @Override
    public synchronized void flush() throws IOException {
        for (DeltaVolume layer : layers.values()) {
            layer.flush();
        }
    }

    /** Starts to write the changes to the host's disk, so that a later {@link #flush} is short. */
    public synchronized void startWriteback() throws IOException {
        top.startWriteback();
    }

    /** Creates the next layer in advance, so that {@link #freeze} is instant. */
    public synchronized void prepareFreeze() throws IOException {
        if (next == null) {
            DiskRebase.finish(files.extents(), files.delta()); // It would delete the new layer later.
            int number = layers.lastKey() + 1;
            Files.deleteIfExists(files.extents(number)); // An earlier disk may have left this map behind.
            next = delta(number, top, DiskLayers.below(number, null));
        }
    }

    /**
     * Freezes the current layers and adds an empty one on top.
     *
     * @return the new layer's number
     */
    public synchronized int freeze() throws IOException {
        prepareFreeze();
        deduplication.cancel();
        next.takeOverTracking(top);
        layers.put(layers.lastKey() + 1, next);
        top = next;
        next = null;
        return layers.lastKey();
    }

    /** Undoes a {@link #freeze}, for example after a failed snapshot: merges the top layer into the one below. */
    public void thaw(int layer) throws IOException {
        synchronized (maintenanceLock) {
            while (!closing && thawSome(layer)) {
                LockSupport.parkNanos(REST_NS); // Lets the guest write between batches.
            }
        }
    }

    private synchronized boolean thawSome(int layer) throws IOException {
        if (next != null || layers.size() < 2 || layers.lastKey() != layer) {
            throw new IllegalArgumentException("cannot merge layer " + layer + " of " + files.delta()
                    + ": it must be the top layer, above another layer, with no freeze pending");
        }
        DeltaVolume below = layers.lowerEntry(layer).getValue();
        List<DeltaVolume.BlockRange> batch = top.firstPresent(THAWED_BLOCKS);
        if (batch.isEmpty()) {
            DeltaVolume empty = top;
            below.takeOverTracking(empty);
            layers.remove(layer);
            top = below;
            empty.closeWithoutBase();
            Files.deleteIfExists(files.extents(layer));
            Files.delete(files.delta(layer));
            return false;
        }
        try (NativeBuffer block = new NativeBuffer(DeltaVolume.BLOCK_BYTES)) {
            for (DeltaVolume.BlockRange range : batch) {
                for (long b = range.from(); b < range.to(); b++) {
                    top.readBlock(b, block.address());
                    below.writeBlock(b, block.address());
                }
            }
            below.flush();
            top.discardBlocks(batch);
            return true;
        }
    }

    /**
     * Replaces the layers below {@code layer} with chunks, and frees their space. The layer's extent map must exist and
     * describe the same content.
     */
    public void rebase(int layer) throws IOException {
        rebaseKeepingSpace(layer);
        freeSpace();
    }

    /**
     * Frees the space that a rebase has left, which can take a second for each GiB. All other operations can run meanwhile.
     * After a crash, the next writer frees the rest.
     */
    public void freeSpace() throws IOException {
        while (firstLayer().freeSome()) {
            LockSupport.parkNanos(REST_NS); // Lets other operations take the layer's lock.
        }
    }

    /** Like {@link #rebase}, but leaves the slow part to {@link #freeSpace} or {@link #close}. */
    public void rebaseKeepingSpace(int layer) throws IOException {
        synchronized (maintenanceLock) {
            OverlaidVolume chunks = new OverlaidVolume(grounds.open(ExtentMap.open(files.extents(layer))));
            Volume before = ground;
            List<DeltaVolume> old;
            synchronized (this) {
                if (!layers.containsKey(layer) || layer == layers.firstKey() || chunks.sizeBytes() != sizeBytes()) {
                    chunks.close();
                    throw new IllegalArgumentException(
                            "cannot rebase layer " + layer + " of " + files.delta() + " onto " + files.extents(layer)
                                    + ": the layer is unknown or the lowest, or the sizes differ");
                }
                layers.get(layer).rebase(chunks);
                first.rebase(chunks);
                old = List.copyOf(layers.headMap(layer).values());
                layers.headMap(layer).clear();
                ground = chunks;
            }
            for (DeltaVolume each : old) {
                if (each != first) {
                    each.closeWithoutBase();
                }
            }
            before.close();
            deleteLayersBelow(layer);
        }
    }

    /**
     * Rebases the disk onto the larger manifest of {@link DiskRebase#nextExtents}, while reads and writes continue. The
     * result is that of {@link DiskRebase#onto}, also after a crash. The disk must not be frozen or tracked meanwhile.
     * If the map is a link, the caller must then call {@link DiskRebase#finish}.
     */
    public void grow() throws IOException {
        synchronized (maintenanceLock) {
            ExtentMap target = ExtentMap.open(DiskRebase.nextExtents(files));
            if (target.sizeBytes() < sizeBytes()) {
                throw new IOException(
                        "cannot shrink a disk from " + sizeBytes() + " to " + target.sizeBytes() + " bytes");
            }
            Path delta = DiskRebase.nextDelta(files);
            Files.deleteIfExists(delta);
            OverlaidVolume chunks = new OverlaidVolume(grounds.open(target));
            DeltaVolume copy = null;
            try {
                copy = DeltaVolume.open(delta, chunks, target.manifest()).leavingHeadroom();
                startMirror(copy, target).preCopy();
                // These keep the switch short, which closes the old layers.
                freeSpace();
                flush();
                switchTo(copy, chunks);
            } finally {
                synchronized (this) {
                    mirror = null;
                }
                if (top != copy) {
                    Files.deleteIfExists(delta);
                    (copy == null ? chunks : copy).close();
                }
            }
        }
    }

    /**
     * Adds zeros at the end of the disk, without copying any data. {@link DiskExtension} must have staged the extent
     * maps for that size, and must finish afterwards. The disk must not be frozen meanwhile. Does nothing if it is
     * large enough.
     */
    public void extend(long largerBytes) throws IOException {
        synchronized (maintenanceLock) {
            if (largerBytes <= sizeBytes()) {
                return;
            }
            requireOpen();
            int sealed = DiskLayers.of(files.extents(), files.delta()).ground();
            if (sealed > layerFiles().ground()) {
                rebaseKeepingSpace(sealed); // The node was killed at the end of a snapshot.
            }
            ChunkId origin = SharedMaps.rootOf(DiskExtension.staged(files.extents(), largerBytes));
            Volume unused = grounds.open(ExtentMap.open(DiskExtension.staged(files.extents(sealed), largerBytes)));
            try {
                unused = extendOnto(unused, origin);
            } finally {
                unused.close();
            }
        }
    }

    /** Returns the former image. */
    private synchronized Volume extendOnto(Volume image, ChunkId origin) throws IOException {
        deduplication.cancel();
        NavigableMap<Integer, DeltaVolume> all = allLayers();
        // Layer 0 goes last: its header commits the growth.
        for (Map.Entry<Integer, DeltaVolume> layer : all.descendingMap().entrySet()) {
            layer.getValue().growFile(image.sizeBytes(), DiskLayers.below(layer.getKey(), origin));
        }
        Volume former = ground.grow(image);
        all.values().forEach(DeltaVolume::growToBase);
        return former;
    }

    private synchronized NavigableMap<Integer, DeltaVolume> allLayers() {
        TreeMap<Integer, DeltaVolume> all = new TreeMap<>(layers);
        all.put(0, first);
        if (next != null) {
            all.put(layers.lastKey() + 1, next);
        }
        return all;
    }

    private synchronized DiskMirror startMirror(DeltaVolume copy, ExtentMap target) throws IOException {
        mirror = new DiskMirror(this, copy, ExtentMap.open(files.extents(layers.firstKey())), target);
        return mirror;
    }

    private synchronized void switchTo(DeltaVolume copy, OverlaidVolume chunks) throws IOException {
        mirror.copyPending();
        DiskRebase.commit(files);
        top = copy;
        closeFiles(new ArrayList<>()); // The copy has all their data, so a failure loses nothing.
        layers.clear();
        layers.put(0, copy);
        first = copy;
        next = null;
        ground = chunks;
        // A worker's sandbox does not let it rename a link, so the node completes that rebase.
        if (!Files.isSymbolicLink(DiskRebase.nextExtents(files))) {
            DiskRebase.finish(files.extents(), files.delta());
        }
    }

    void requireOpen() throws IOException {
        if (closing) {
            throw new IOException("the disk was closed");
        }
    }

    /** Does one short step of encrypting the plain layers. Returns false if there was nothing to do. */
    public boolean encryptSome() throws IOException {
        synchronized (maintenanceLock) {
            for (Map.Entry<Integer, DeltaVolume> layer : allLayers().entrySet()) {
                if (use == Use.WRITE && layer.getValue().encryptSome(files.delta(layer.getKey()))) {
                    return true;
                }
            }
            return false;
        }
    }

    boolean isClosing() {
        return closing;
    }

    /** Returns the operations that move this disk's writes into chunks while it is in use. */
    public DiskDeduplication deduplication() {
        return deduplication;
    }

    /** Returns the operations that copy this disk to another host. */
    public DiskTransfer transfer() {
        return new DiskTransfer(this, maintenanceLock);
    }

    synchronized DiskLayers layerFiles() {
        return new DiskLayers(files.extents(), files.delta(), layers.firstKey(), layers.lastKey());
    }

    /** Returns the layers, lowest first. */
    synchronized List<DeltaVolume> deltas() {
        return List.copyOf(layers.values());
    }

    synchronized DeltaVolume firstLayer() {
        return first;
    }

    /** Takes no lock, because a device reset calls it and must not wait for a flush. */
    OverlaidVolume chunks() {
        return ground;
    }

    /** Returns the blocks that any layer holds. */
    synchronized DirtyBlocks deltaBlocks() {
        DirtyBlocks present = new DirtyBlocks(DeltaFormat.blocks(sizeBytes()));
        layers.values().forEach(layer -> present.addAll(layer.present()));
        return present;
    }

    /** Deletes the layers between layer 0 and {@code layer}, and records their written blocks in layer 0. */
    private void deleteLayersBelow(int layer) throws IOException {
        for (OverlayFiles overlay : OverlayFiles.all(files)) {
            if (overlay.layer() < layer) {
                if (Files.exists(overlay.marker()) && Files.exists(overlay.extents())) {
                    first.keepOnlyBlockMap(OverlaidVolume.blocks(ExtentMap.open(overlay.extents())));
                }
                overlay.delete();
            }
        }
        for (int n = 1; n < layer; n++) {
            if (Files.exists(files.delta(n))) {
                DeltaVolume old = delta(n, ground, null);
                try {
                    first.keepOnlyBlockMap(old.present());
                } finally {
                    old.closeWithoutBase();
                }
                Files.delete(files.delta(n));
            }
            Files.deleteIfExists(files.extents(n));
        }
        first.keepOnlyBlockMap(new DirtyBlocks(0));
    }

    /**
     * Converts the disk, whose layers must be frozen, into chunks and returns the manifest. The chunks are durable
     * after the sink's next sync.
     */
    public Manifest seal(Manifest below, ChunkSink sink, int threads) throws IOException {
        // Only this host has the overlay's chunks, so the sink needs them too.
        return Sealer.seal(below, this, unsealedBlocks(), sink, threads);
    }

    /** Starts dirty block tracking with an empty set. */
    public synchronized void startTracking() {
        top.startTracking();
    }

    /** Stops dirty block tracking. */
    public synchronized void stopTracking() {
        top.stopTracking();
    }

    /**
     * Reports all blocks written since {@link #startTracking()} or the previous call, in ascending order, and clears
     * the set. Later writes are tracked for the next call.
     */
    public synchronized void drainDirty(LongConsumer consumer) {
        top.drainDirty(consumer);
    }

    /** Reports all blocks that may currently differ from the disk's original image, in ascending order. */
    public void forEachWritten(LongConsumer consumer) {
        writtenBlocks().forEach(consumer);
    }

    /** Returns the blocks of {@link #forEachWritten}. */
    public DirtyBlocks writtenBlocks() {
        synchronized (maintenanceLock) {
            DirtyBlocks written = unsealedBlocks();
            written.addAll(firstLayer().present());
            return written;
        }
    }

    /** Returns the blocks that may differ from the manifest below the layers. */
    DirtyBlocks unsealedBlocks() {
        synchronized (maintenanceLock) {
            DirtyBlocks blocks = ground.overlayBlocks();
            blocks.addAll(deltaBlocks());
            return blocks;
        }
    }

    /** Reads a block of 4096 bytes; beyond the disk's end it is zero. */
    public synchronized void readBlock(long number, long address) throws IOException {
        top.readBlock(number, address);
    }

    /** Writes a block of 4096 bytes; what lies beyond the disk's end is ignored. Zeros take no space. */
    public synchronized void writeBlock(long number, long address) throws IOException {
        top.writeBlock(number, address);
        changed(number * DeltaVolume.BLOCK_BYTES, 1);
    }

    /** Flushes and closes all files. */
    @Override
    public void close() throws IOException {
        List<IOException> failures = new ArrayList<>();
        closing = true;
        synchronized (maintenanceLock) {
            synchronized (this) {
                if (closed) {
                    return;
                }
                closed = true;
                closeFiles(failures);
            }
        }
        if (!failures.isEmpty()) {
            throw failures.get(0);
        }
    }

    private void closeFiles(List<IOException> failures) {
        List<DeltaVolume> all = new ArrayList<>(layers.values());
        if (first != null && !all.contains(first)) {
            all.add(first);
        }
        if (next != null) {
            all.add(next);
        }
        for (DeltaVolume layer : all) {
            try {
                layer.closeWithoutBase();
            } catch (IOException e) {
                failures.add(e);
            }
        }
        try {
            if (ground != null) {
                ground.close();
            }
        } catch (IOException e) {
            failures.add(e);
        }
    }
}
