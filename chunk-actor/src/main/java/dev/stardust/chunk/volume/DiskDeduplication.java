package dev.stardust.chunk.volume;

import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;

/**
 * Moves the idle blocks of a disk in use from its deltas into its overlay. The disk's owner {@linkplain #select
 * selects} a batch, the node {@linkplain OverlaySealer seals} it into a new overlay, and the owner {@linkplain #commit
 * commits} that overlay. The new overlay differs from the old one only where a delta hides both, so the disk's content
 * is the same after every step, and a pass can be abandoned at any point. Thread safe.
 */
public final class DiskDeduplication {
    /** At this size, about 2 TiB, the overlay takes no new blocks. */
    static final int MAX_EXTENTS = 1 << 26;

    /** About the most entries of an overlay's manifest and map that a pass rewrites. Larger ones share the rest. */
    static final int REWRITTEN_EXTENTS = 1 << 16;

    /** Limits one query for extents. The upper layers scan the whole range, even if the result is one chunk. */
    private static final int SCAN_BLOCKS = 4096;

    private static final int BLOCK_BYTES = DeltaFormat.BLOCK_BYTES;
    private static final long MIN_BYTES = 1 << 20;
    private static final long USUAL_BYTES = 128L << 20;
    private static final int MAX_REGIONS = 1 << 14;

    /** Each pass rewrites the overlay's manifest and map, so the batches of a larger overlay are larger. */
    private static final long MIN_BYTES_PER_EXTENT = 256;

    private static final long USUAL_BYTES_PER_EXTENT = 8 << 10;

    /** The guest's requests wait while this many regions are freed. */
    private static final int FREED_REGIONS = 32;

    private final MachineDisk disk;
    private final Object maintenanceLock;
    private final WriteTimes writes = new WriteTimes();
    private volatile Selection selection;
    private boolean swept;

    /** A batch stays valid while the disk has the same layers. */
    private record Selection(DedupBatch batch, long idleSinceNs, List<DeltaVolume> layers) {}

    DiskDeduplication(MachineDisk disk, Object maintenanceLock) {
        this.disk = disk;
        this.maintenanceLock = maintenanceLock;
    }

    void written(long offset, long length) {
        writes.written(offset, length);
    }

    void cancel() {
        selection = null;
    }

    /**
     * Selects written or discarded regions, and makes them readable for the node. This cancels the previous batch.
     *
     * @param idleMs how long a region must have been unchanged
     * @param maxBytes limits the data in the batch; with 0, the batch only releases discarded chunks
     */
    public DedupBatch select(long idleMs, long maxBytes) throws IOException {
        synchronized (maintenanceLock) {
            cancel();
            disk.requireOpen();
            int sealed = highestSealed();
            if (sealed > disk.layerFiles().ground()) {
                disk.rebase(sealed); // The node was killed at the end of a snapshot.
            }
            sweep();
            long idleSinceNs = System.nanoTime() - TimeUnit.MILLISECONDS.toNanos(idleMs);
            List<DeltaVolume> layers = disk.deltas();
            DiskLayers files = disk.layerFiles();
            DedupBatch batch = new DedupBatch(
                    ThreadLocalRandom.current().nextLong(),
                    files.ground(),
                    files.top(),
                    OverlayFiles.active(files).map(OverlayFiles::generation).orElse(0) + 1,
                    regions(idleSinceNs, maxBytes));
            if (!batch.regions().isEmpty()) {
                selection = new Selection(batch, idleSinceNs, layers);
                writeBack();
                disk.flush();
            }
            return batch;
        }
    }

    private int highestSealed() throws IOException {
        DiskLayers files = disk.layerFiles();
        return DiskLayers.of(files.extents(), files.delta()).ground();
    }

    /** Frees the leftovers of cancelled or killed passes. */
    private void sweep() throws IOException {
        deleteInactive();
        if (!swept && disk.chunks().overlayExtents() > 0) {
            DirtyBlocks overlay = disk.chunks().overlayBlocks();
            synchronized (disk) {
                for (DeltaVolume layer : disk.deltas()) {
                    DirtyBlocks moved = overlay.copy();
                    moved.removeAll(layer.present());
                    layer.discardBlocks(moved.ranges(0, moved.size()));
                }
            }
        }
        swept = true;
    }

    private void deleteInactive() throws IOException {
        DiskLayers files = disk.layerFiles();
        Optional<OverlayFiles> active = OverlayFiles.active(files);
        for (OverlayFiles overlay : OverlayFiles.all(files)) {
            if (overlay.layer() == files.ground() && !active.equals(Optional.of(overlay))) {
                NativeFile.syncDirectory(files.delta().getParent()); // The newer marker must be durable first.
                overlay.delete();
            }
        }
    }

    private List<Integer> regions(long idleSinceNs, long maxBytes) throws IOException {
        int extents = disk.chunks().overlayExtents();
        DirtyBlocks stale = disk.deltaBlocks();
        DirtyBlocks data = withData(disk, stale);
        stale.retainAll(disk.chunks().overlayBlocksAmong(stale));
        DirtyBlocks pending = stale.copy();
        if (extents < MAX_EXTENTS) {
            pending.addAll(data);
        }
        int rewritten = Math.min(extents, REWRITTEN_EXTENTS);
        long budget = Math.min(maxBytes, Math.max(USUAL_BYTES, rewritten * USUAL_BYTES_PER_EXTENT));
        long gain = 0;
        List<Integer> regions = new ArrayList<>();
        for (long b = pending.next(0); b < pending.size() && regions.size() < MAX_REGIONS; ) {
            int region = (int) (b / DedupBatch.REGION_BLOCKS);
            long from = (long) region * DedupBatch.REGION_BLOCKS;
            long to = from + DedupBatch.REGION_BLOCKS;
            long bytes = data.count(from, to) * BLOCK_BYTES;
            if (bytes <= budget && !writes.writtenSince(region, idleSinceNs)) {
                regions.add(region);
                budget -= bytes;
                gain += pending.count(from, to) * BLOCK_BYTES;
            }
            b = pending.next(to);
        }
        long worthwhile = Math.min(rewritten * MIN_BYTES_PER_EXTENT, maxBytes == 0 ? Long.MAX_VALUE : maxBytes / 2);
        return gain < Math.max(MIN_BYTES, worthwhile) ? List.of() : regions;
    }

    /** Returns the blocks that are not holes. A discarded block stays in its delta, where it takes no space. */
    static DirtyBlocks withData(Volume disk, DirtyBlocks blocks) throws IOException {
        DirtyBlocks data = new DirtyBlocks(blocks.size());
        for (long b = blocks.next(0); b < blocks.size(); b = blocks.next(b)) {
            long at = b * BLOCK_BYTES;
            b = blocks.runEnd(b, b + SCAN_BLOCKS);
            for (long end = Math.min(b * BLOCK_BYTES, disk.sizeBytes()); at < end; ) {
                long run = disk.extent(at, end - at);
                if (run > 0) {
                    data.addRange(at / BLOCK_BYTES, DeltaFormat.blocks(at + run));
                }
                at += Math.abs(run);
            }
        }
        return data;
    }

    /**
     * Activates the batch's overlay, whose map and chunks must be durable, and frees the regions that are still
     * unchanged.
     *
     * @return false if the batch was cancelled, for example by a snapshot
     */
    public boolean commit(long id) throws IOException {
        synchronized (maintenanceLock) {
            Selection selected = selection;
            if (selected == null || selected.batch.id() != id || !activate(selected)) {
                return false;
            }
            NativeFile.syncDirectory(disk.layerFiles().delta().getParent());
            deleteInactive();
            DirtyBlocks stored =
                    disk.chunks().overlayBlocksAmong(selected.batch.blocks(DeltaFormat.blocks(disk.sizeBytes())));
            List<Integer> regions = selected.batch.regions();
            for (int i = 0; i < regions.size() && isValid(selected); i += FREED_REGIONS) {
                writeBack();
                free(selected, regions.subList(i, Math.min(regions.size(), i + FREED_REGIONS)), stored);
            }
            cancel();
            return true;
        }
    }

    private boolean isValid(Selection selected) {
        return selection != null && !disk.isClosing() && selected.layers.equals(disk.deltas());
    }

    private boolean activate(Selection selected) throws IOException {
        if (!isValid(selected) || highestSealed() != selected.batch.ground()) {
            return false;
        }
        OverlayFiles overlay = selected.batch.overlay(disk.layerFiles());
        ExtentMap map = ExtentMap.open(overlay.extents());
        Volume chunks = disk.openOverlay(map);
        boolean active = false;
        try {
            synchronized (disk) {
                if (isValid(selected)) {
                    Files.createFile(overlay.marker());
                    active = true;
                    disk.chunks().overlay(map, chunks);
                }
            }
        } finally {
            if (!active) {
                chunks.close();
            }
        }
        return active;
    }

    private void free(Selection selected, List<Integer> regions, DirtyBlocks stored) throws IOException {
        synchronized (disk) {
            List<DeltaVolume.BlockRange> ranges = new ArrayList<>();
            for (int region : regions) {
                if (!writes.writtenSince(region, selected.idleSinceNs)) {
                    long from = (long) region * DedupBatch.REGION_BLOCKS;
                    ranges.addAll(stored.ranges(from, from + DedupBatch.REGION_BLOCKS));
                }
            }
            if (!ranges.isEmpty() && isValid(selected)) {
                // The lowest layer goes first, or its older data would become visible.
                for (DeltaVolume layer : selected.layers) {
                    layer.discardBlocks(ranges);
                }
            }
        }
    }

    /** Syncs the guest's recent writes without the disk's lock, so that the next flush blocks the guest only briefly. */
    private void writeBack() throws IOException {
        DiskLayers files = disk.layerFiles();
        try (NativeFile top = NativeFile.openRead(files.delta(files.top()))) {
            top.sync();
        }
    }
}
