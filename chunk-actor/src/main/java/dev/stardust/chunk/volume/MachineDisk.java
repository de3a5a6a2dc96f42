package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.ChunkSink;
import java.io.IOException;
import java.util.List;
import java.util.Map;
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
    public interface BaseLayer {
        /** Returns the volume that the extent map describes. */
        Volume open(ExtentMap map) throws IOException;

        /** Returns the volume of an overlay ({@link OverlayFiles}). It fails unless the ground can open any map. */
        default Volume openOverlay(ExtentMap map) throws IOException {
            throw new IOException(
                    "cannot open the disk: it has deduplicated writes, which this reader does not support");
        }

        /** Returns a ground that reads chunks by their ids. */
        static BaseLayer of(ChunkReader chunks) {
            return withOverlays(map -> new TierVolume(map, chunks));
        }

        /** Returns a ground that also opens overlays with {@code anyMap}. */
        static BaseLayer withOverlays(BaseLayer anyMap) {
            return new BaseLayer() {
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

    private static final long REST_NS = 1_000_000;

    private final DiskLayers files;
    private final BaseLayer grounds;
    private final Use use;
    private final LayerStack stack;

    /** Held while lower layers are merged or rebased. Acquire it before the lock on this. */
    private final Object maintenanceLock = new Object();

    private final DiskDeduplication deduplication = new DiskDeduplication(this, maintenanceLock);
    private final DiskResizer resizer;

    private volatile boolean closing;
    private boolean closed;

    private MachineDisk(DiskLayers files, BaseLayer grounds, Use use) {
        this.files = files;
        this.grounds = grounds;
        this.use = use;
        stack = new LayerStack(files, grounds, use);
        resizer = new DiskResizer(this, maintenanceLock, stack, files, grounds);
    }

    /**
     * Opens a disk. In write mode, creates the first delta if it is missing.
     *
     * @throws CorruptChunkException if a file is damaged or missing
     * @throws IOException if the disk is open in a conflicting mode
     */
    public static MachineDisk open(DiskLayers files, BaseLayer grounds, Use use) throws IOException {
        MachineDisk disk = new MachineDisk(files, grounds, use);
        try {
            disk.stack.open();
            disk.freeSpace(); // A crash may have interrupted a rebase.
            return disk;
        } catch (IOException | RuntimeException e) {
            disk.stack.close();
            throw e;
        }
    }

    /** Whether the disk was opened for writing. */
    public boolean isWritable() {
        return use == Use.WRITE;
    }

    Volume openOverlay(ExtentMap map) throws IOException {
        return stack.openOverlay(map);
    }

    @Override
    public long sizeBytes() {
        return stack.top().sizeBytes();
    }

    @Override
    public void read(long offset, long address, int length) throws IOException {
        DeltaVolume now = stack.top();
        try {
            now.read(offset, address, length);
        } catch (IOException e) {
            if (now == stack.top()) {
                throw e;
            }
        }
        if (now != stack.top()) {
            read(offset, address, length); // The layer may have been closed or emptied during the read.
        }
    }

    @Override
    public synchronized long extent(long offset, long length) throws IOException {
        return stack.top().extent(offset, length);
    }

    @Override
    public synchronized void write(long offset, long address, int length) throws IOException {
        stack.top().write(offset, address, length);
        changed(offset, length);
    }

    @Override
    public synchronized void zero(long offset, long length) throws IOException {
        stack.top().zero(offset, length);
        changed(offset, length);
    }

    private void changed(long offset, long length) {
        deduplication.written(offset, length);
        resizer.written(offset, length);
    }

    /** {@inheritDoc} This includes writes to layers that have since been frozen. */
    @Override
    public synchronized void flush() throws IOException {
        for (DeltaVolume layer : stack.deltas()) {
            layer.flush();
        }
    }

    /** Starts to write the changes to the host's disk, so that a later {@link #flush} is short. */
    public synchronized void startWriteback() throws IOException {
        stack.top().startWriteback();
    }

    /** Creates the next layer in advance, so that {@link #freeze} is instant. */
    public synchronized void prepareFreeze() throws IOException {
        stack.prepareNext();
    }

    /**
     * Freezes the current layers and adds an empty one on top.
     *
     * @return the new layer's number
     */
    public synchronized int freeze() throws IOException {
        prepareFreeze();
        deduplication.cancel();
        return stack.push();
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
        return stack.mergeSome(layer);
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
            Volume before = stack.ground();
            List<DeltaVolume> replaced;
            synchronized (this) {
                replaced = stack.rebase(layer, chunks);
            }
            for (DeltaVolume each : replaced) {
                each.closeWithoutBase();
            }
            before.close();
            stack.deleteBelow(layer);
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

    private synchronized Map<Integer, DeltaVolume> allLayers() {
        return stack.all();
    }

    boolean isClosing() {
        return closing;
    }

    /** Returns the operations that move this disk's writes into chunks while it is in use. */
    public DiskDeduplication deduplication() {
        return deduplication;
    }

    /** Returns the operations that enlarge this disk. */
    public DiskResizer resizer() {
        return resizer;
    }

    /** Returns the operations that copy this disk to another host. */
    public DiskTransfer transfer() {
        return new DiskTransfer(this, maintenanceLock);
    }

    synchronized DiskLayers layerFiles() {
        return stack.files();
    }

    /** Returns the layers, lowest first. */
    synchronized List<DeltaVolume> deltas() {
        return List.copyOf(stack.deltas());
    }

    synchronized DeltaVolume firstLayer() {
        return stack.first();
    }

    /** Takes no lock, because a device reset calls it and must not wait for a flush. */
    OverlaidVolume chunks() {
        return stack.ground();
    }

    /** Returns the blocks that any layer holds. */
    synchronized DirtyBlocks deltaBlocks() {
        DirtyBlocks present = new DirtyBlocks(DeltaFormat.blocks(sizeBytes()));
        stack.deltas().forEach(layer -> present.addAll(layer.present()));
        return present;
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
        stack.top().startTracking();
    }

    /** Stops dirty block tracking. */
    public synchronized void stopTracking() {
        stack.top().stopTracking();
    }

    /**
     * Reports all blocks written since {@link #startTracking()} or the previous call, in ascending order, and clears
     * the set. Later writes are tracked for the next call.
     */
    public synchronized void drainDirty(LongConsumer consumer) {
        stack.top().drainDirty(consumer);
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
            DirtyBlocks blocks = stack.ground().overlayBlocks();
            blocks.addAll(deltaBlocks());
            return blocks;
        }
    }

    /** Reads a block of 4096 bytes; beyond the disk's end it is zero. */
    public synchronized void readBlock(long number, long address) throws IOException {
        stack.top().readBlock(number, address);
    }

    /** Writes a block of 4096 bytes; what lies beyond the disk's end is ignored. Zeros take no space. */
    public synchronized void writeBlock(long number, long address) throws IOException {
        stack.top().writeBlock(number, address);
        changed(number * DeltaVolume.BLOCK_BYTES, 1);
    }

    /** Flushes and closes all files. */
    @Override
    public void close() throws IOException {
        closing = true;
        synchronized (maintenanceLock) {
            synchronized (this) {
                if (closed) {
                    return;
                }
                closed = true;
                List<IOException> failures = stack.close();
                if (!failures.isEmpty()) {
                    throw failures.get(0);
                }
            }
        }
    }
}
