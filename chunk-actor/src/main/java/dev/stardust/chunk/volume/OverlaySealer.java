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
 *
 * <p>Internal: not part of the supported API.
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
     * @param supersededBytes an upper bound of the previous overlay's data and manifest that are no longer used
     */
    public record Result(Manifest manifest, long supersededBytes) {}

    /**
     * Stores the batch's blocks in {@code sink}. The guest may keep writing: a block that changes stays in its delta,
     * which hides the copy in the overlay.
     */
    public static Result seal(DiskLayers files, DedupBatch batch, ChunkTier chunks, ChunkSink sink) throws IOException {
        DiskLayers layers = new DiskLayers(files.extents(), files.delta(), batch.ground(), batch.top());
        try (MachineDisk disk = MachineDisk.open(layers, MachineDisk.Ground.of(chunks), MachineDisk.Use.FROZEN);
                DataChunker chunker = new DataChunker(sink, FastCdc.DISK, 1)) {
            Optional<OverlayFiles> active = OverlayFiles.active(layers);
            Manifest previous = active.isEmpty()
                    ? Manifest.builder(disk.sizeBytes()).build()
                    : ManifestStore.read(ExtentMap.open(active.get().extents()).manifest(), chunks);
            new OverlaySealer(disk, chunker, batch.within(disk.deltaBlocks())).walk(previous);
            Manifest next = chunker.finish(disk.sizeBytes());
            if (next.count() >= ManifestStore.MAX_EXTENTS / 2) { // A gap may follow each extent.
                throw new IOException("the disk's writes are too fragmented");
            }
            return new Result(next, previous.bytesOtherThan(next) + previous.count() * MANIFEST_BYTES_PER_EXTENT);
        }
    }

    private void walk(Manifest previous) throws IOException {
        DirtyBlocks wanted = disk.chunks().overlayBlocks();
        wanted.removeAll(changed);
        wanted.addAll(DiskDeduplication.withData(disk, changed));
        long at = 0;
        for (int i = 0; i < previous.count(); i++) {
            if (!changed.intersects(previous.offset(i) / BLOCK_BYTES, DeltaFormat.blocks(previous.end(i)))) {
                read(wanted, at, previous.offset(i));
                chunker.keep(previous.offset(i), previous.length(i), previous.id(i));
                at = previous.end(i);
            }
        }
        read(wanted, at, disk.sizeBytes());
    }

    private void read(DirtyBlocks wanted, long from, long to) throws IOException {
        for (DeltaVolume.BlockRange range : wanted.ranges(from / BLOCK_BYTES, DeltaFormat.blocks(to))) {
            long end = Math.min(to, range.to() * BLOCK_BYTES);
            for (long at = Math.max(from, range.from() * BLOCK_BYTES); at < end; ) {
                long block = at / BLOCK_BYTES;
                long limit = Math.min(end, at + WINDOW_BYTES);
                int length =
                        (int) (Math.min(limit, changed.runEnd(block, DeltaFormat.blocks(limit)) * BLOCK_BYTES) - at);
                // Writes outside the batch must not reach the store: the VM may have opted out.
                Volume source = changed.contains(block) ? disk : disk.chunks();
                source.read(at, window.address(), length);
                chunker.dense(at, window.address(), length);
                at += length;
            }
        }
    }
}
