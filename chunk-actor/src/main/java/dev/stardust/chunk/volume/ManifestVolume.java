package dev.stardust.chunk.volume;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.SegmentReader;
import java.io.IOException;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * A read-only disk made of the chunks that an extent map or a manifest names. Every chunk is verified against its id when it is read
 * from its segment, and stays decompressed for a while, so that a sequential reader decompresses each once.
 */
public final class ManifestVolume extends ExtentVolume {
    private final ChunkCache cache;
    private final Consumer<int[]> awaited;

    private ManifestVolume(Extents extents, ChunkCache.Loader loader, Consumer<int[]> awaited) {
        super(extents);
        this.awaited = awaited;
        cache = new ChunkCache(loader);
    }

    /** As the other, of a disk whose chunks are all here. */
    static ManifestVolume of(ExtentMap extents, SegmentReader segments) throws IOException {
        return of(extents, segments, numbers -> {});
    }

    /**
     * Serves {@code extents} from {@code segments}, which stays open for its whole life and is not closed by it.
     *
     * @param awaited is asked for extents that are to be read and are not here, again with each read, on the reading thread
     */
    public static ManifestVolume of(ExtentMap extents, SegmentReader segments, Consumer<int[]> awaited)
            throws IOException {
        requireSameStore(extents, segments);
        return new ManifestVolume(
                extents,
                (i, address) -> segments.read(
                        extents.segment(i), extents.recordOffset(i), extents.id(i), extents.length(i), address),
                awaited);
    }

    /**
     * As the other, but a read of a damaged chunk waits until the store's owner has mended it.
     *
     * @param damaged is told of such extents, again with each read, on the reading thread
     */
    public static ManifestVolume of(
            ExtentMap extents, SegmentReader segments, Consumer<int[]> awaited, Consumer<int[]> damaged)
            throws IOException {
        requireSameStore(extents, segments);
        return new ManifestVolume(extents, new MendingLoader(extents, segments, damaged, System::nanoTime), awaited);
    }

    private static void requireSameStore(ExtentMap extents, SegmentReader segments) throws IOException {
        if (!extents.store().equals(segments.store())) {
            throw new IOException("the extent map points into chunk store " + extents.store() + ", not "
                    + segments.store() + ": deploy the VM again");
        }
    }

    /** Serves a manifest's chunks from the store that has them, which is not closed by it. */
    public static ManifestVolume of(Manifest manifest, ChunkReader chunks) {
        return new ManifestVolume(
                new ManifestExtents(manifest),
                (i, address) -> chunks.read(manifest.id(i), manifest.length(i), address),
                numbers -> {});
    }

    /** {@link Extents} as a manifest has them. */
    private record ManifestExtents(Manifest manifest) implements Extents {
        @Override
        public long sizeBytes() {
            return manifest.sizeBytes();
        }

        @Override
        public int count() {
            return manifest.count();
        }

        @Override
        public long offset(int i) {
            return manifest.offset(i);
        }

        @Override
        public int length(int i) {
            return manifest.length(i);
        }

        @Override
        public int firstEndingAfter(long offset) {
            return manifest.firstEndingAfter(offset);
        }
    }

    @Override
    void require(int first, long offset, long end) throws ChunksAwaitedException {
        boolean all = true;
        int last = first;
        for (; last < extents().count() && extents().offset(last) < end; last++) {
            all &= extents().isHere(last);
        }
        if (!all) {
            awaited.accept(IntStream.range(first, last)
                    .filter(i -> !extents().isHere(i))
                    .toArray());
            throw new ChunksAwaitedException(offset);
        }
    }

    @Override
    long address(int i) throws IOException {
        return cache.address(i);
    }

    /** How often a chunk was read from its segment. */
    synchronized long chunkLoads() {
        return cache.loads();
    }

    @Override
    public void close() {}
}
