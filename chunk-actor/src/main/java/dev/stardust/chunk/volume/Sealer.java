package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.DataChunker;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkSink;
import java.io.IOException;

/**
 * Converts a modified disk into chunks and a new manifest, for example for a snapshot. It reads only the extents that
 * writes have touched, and reuses the base's other chunks.
 */
public final class Sealer {
    private static final int WINDOW_BYTES = 1 << 20;
    private static final int BLOCK_BYTES = DeltaVolume.BLOCK_BYTES;

    private final Volume disk;
    private final DirtyBlocks written;
    private final DataChunker chunker;
    private final NativeBuffer window = new NativeBuffer(WINDOW_BYTES);

    private Sealer(Volume disk, DirtyBlocks written, DataChunker chunker) {
        this.disk = disk;
        this.written = written;
        this.chunker = chunker;
    }

    /**
     * Returns the manifest of the disk's current content. Untouched extents of the base are reused. Touched extents,
     * and blocks written into the base's holes, are read through {@code delta} and split again. The disk must not
     * change meanwhile. The chunks are durable after the sink's next sync.
     *
     * @param base the manifest below {@code delta}
     * @param threads the number of threads that hash and compress
     */
    public static Manifest seal(Manifest base, DeltaVolume delta, ChunkSink sink, int threads) throws IOException {
        long size = delta.sizeBytes();
        if (base.sizeBytes() != size) {
            throw new IllegalArgumentException(
                    "the base image has " + base.sizeBytes() + " bytes, but the disk has " + size);
        }
        return seal(base, delta, delta.present(), sink, threads);
    }

    /**
     * As {@link #seal(Manifest, DeltaVolume, ChunkSink, int)}, for a disk of any kind and size.
     *
     * @param written the blocks at which the disk may differ from {@code base}
     */
    static Manifest seal(Manifest base, Volume disk, DirtyBlocks written, ChunkSink sink, int threads)
            throws IOException {
        try (DataChunker chunker = new DataChunker(sink, FastCdc.DISK, threads)) {
            new Sealer(disk, written, chunker).walk(base);
            return chunker.finish(disk.sizeBytes());
        }
    }

    private void walk(Manifest base) throws IOException {
        long size = disk.sizeBytes();
        long at = 0;
        for (long b = written.next(0); b < written.size() && b * BLOCK_BYTES < size; b = written.next(b)) {
            long from = Math.max(at, base.boundaryAtOrBefore(b * BLOCK_BYTES));
            b = written.runEnd(b, written.size());
            chunker.keep(base, at, from);
            at = Math.min(size, base.boundaryAtOrAfter(b * BLOCK_BYTES));
            read(from, at);
        }
        long cut = Math.max(at, base.boundaryAtOrBefore(size));
        chunker.keep(base, at, cut);
        read(cut, size);
    }

    private void read(long from, long to) throws IOException {
        for (long at = from; at < to; ) {
            int n = (int) Math.min(WINDOW_BYTES, to - at);
            if (n < WINDOW_BYTES || disk.extent(at, n) != -n) {
                disk.read(at, window.address(), n);
                chunker.data(at, window.address(), n);
            }
            at += n;
        }
    }
}
