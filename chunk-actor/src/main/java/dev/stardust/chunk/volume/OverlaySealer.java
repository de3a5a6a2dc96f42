package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.DataChunker;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.util.Optional;

/**
 * Converts a {@link DedupBatch} into the manifest of a disk's next overlay. Unlike in the result of a {@link Sealer}, a
 * gap in that manifest shows the image, not zeros.
 */
public final class OverlaySealer {
    private static final int WINDOW_BYTES = 1 << 20;
    private static final int BLOCK_BYTES = DeltaFormat.BLOCK_BYTES;

    private static final long MANIFEST_BYTES_PER_EXTENT = 80;

    private final MachineDisk disk;
    private final DataChunker chunker;
    private final DirtyBlocks changed;
    private final NativeBuffer window = new NativeBuffer(WINDOW_BYTES);

    private OverlaySealer(MachineDisk disk, DataChunker chunker, DirtyBlocks changed) {
        this.changed = changed;
        this.disk = disk;
        this.chunker = chunker;
    }

    /**
     * The next overlay.
     *
     * @param supersededBytes an estimate of the previous overlay's data and manifest that are no longer used
     */
    public record Result(Manifest manifest, Manifest previous, long supersededBytes) {}

    /**
     * Stores the batch's blocks in {@code sink}. The guest may keep writing: a block that changes stays in its delta,
     * which hides the copy in the overlay.
     */
    public static Result seal(DiskLayers files, DedupBatch batch, ChunkTier chunks, ChunkSink sink) throws IOException {
        DiskLayers layers = new DiskLayers(files.extents(), files.delta(), batch.ground(), batch.top());
        try (MachineDisk disk = MachineDisk.open(layers, MachineDisk.BaseLayer.of(chunks), MachineDisk.Use.FROZEN);
                DataChunker chunker = new DataChunker(sink, FastCdc.DISK, 1)) {
            Optional<OverlayFiles> active = OverlayFiles.active(layers);
            Manifest previous = active.isEmpty()
                    ? Manifest.builder(disk.sizeBytes()).build()
                    : ManifestStore.read(ExtentMap.open(active.get().extents()).manifest(), chunks);
            new OverlaySealer(disk, chunker, batch.within(disk.deltaBlocks()))
                    .walk(previous.sizeBytes() < disk.sizeBytes() ? previous.sized(disk.sizeBytes()) : previous);
            Manifest next = chunker.finish(disk.sizeBytes());
            long replacedEntries = Math.min(previous.count(), DiskDeduplication.REWRITTEN_EXTENTS);
            return new Result(
                    next, previous, previous.bytesOtherThan(next) + replacedEntries * MANIFEST_BYTES_PER_EXTENT);
        }
    }

    private void walk(Manifest previous) throws IOException {
        DirtyBlocks data = DiskDeduplication.withData(disk, changed);
        long at = 0;
        for (long b = changed.next(0); b < changed.size(); b = changed.next(b)) {
            long start = b * BLOCK_BYTES;
            long from = Math.max(at, previous.boundaryAtOrBefore(start));
            b = changed.runEnd(b, changed.size());
            long end = Math.min(disk.sizeBytes(), b * BLOCK_BYTES);
            chunker.keep(previous, at, from);
            // Writes outside the batch must not reach the store: the VM may have opted out.
            read(disk.chunks(), from, start);
            for (DeltaVolume.BlockRange range : data.ranges(start / BLOCK_BYTES, b)) {
                read(disk, range.from() * BLOCK_BYTES, Math.min(end, range.to() * BLOCK_BYTES));
            }
            at = Math.min(previous.boundaryAtOrAfter(end), changed.next(b) * BLOCK_BYTES);
            read(disk.chunks(), end, at);
        }
        chunker.keep(previous, at, disk.sizeBytes());
    }

    private void read(Volume source, long from, long to) throws IOException {
        for (long at = from; at < to; at += WINDOW_BYTES) {
            int length = (int) Math.min(WINDOW_BYTES, to - at);
            source.read(at, window.address(), length);
            chunker.dense(at, window.address(), length);
        }
    }
}
