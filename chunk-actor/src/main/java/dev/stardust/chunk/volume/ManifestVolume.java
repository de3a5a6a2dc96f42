package dev.stardust.chunk.volume;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.SegmentReader;
import java.io.IOException;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * A read-only disk that consists of the chunks listed in an extent map or a manifest. Each chunk is verified against
 * its id when it is read from its segment, and is then cached, so that a sequential reader decompresses it only once.
 */
public final class ManifestVolume extends ExtentVolume {
    private final ChunkCache cache;
    private final Consumer<int[]> awaited;

    /** Null unless a guest reads this disk. */
    private ReadAhead ahead;

    private ManifestVolume(Extents extents, ChunkCache.Loader loader, Consumer<int[]> awaited) {
        super(extents);
        this.awaited = awaited;
        cache = new ChunkCache(loader);
    }

    /** Opens a disk whose chunks are all on this host. */
    static ManifestVolume of(ExtentMap extents, SegmentReader segments) throws IOException {
        return of(extents, segments, numbers -> {});
    }

    /**
     * Opens a disk that reads {@code extents} from {@code segments}. The caller keeps {@code segments} open and closes
     * it.
     *
     * @param awaited receives the missing extents of each read attempt, on the reading thread
     */
    public static ManifestVolume of(ExtentMap extents, SegmentReader segments, Consumer<int[]> awaited)
            throws IOException {
        requireSameStore(extents, segments);
        return new ManifestVolume(extents, loader(extents, segments), awaited);
    }

    private static ChunkCache.Loader loader(ExtentMap extents, SegmentReader segments) {
        return (i, address) ->
                segments.read(extents.segment(i), extents.recordOffset(i), extents.id(i), extents.length(i), address);
    }

    /**
     * Opens a disk that reads ahead, and on which a read of a damaged chunk waits until the node has repaired it.
     *
     * @param damaged receives the damaged extents of each read attempt, on the reading thread
     */
    public static ManifestVolume of(
            ExtentMap extents, SegmentReader segments, Consumer<int[]> awaited, Consumer<int[]> damaged)
            throws IOException {
        requireSameStore(extents, segments);
        ManifestVolume volume =
                new ManifestVolume(extents, new RepairingLoader(extents, segments, damaged, System::nanoTime), awaited);
        volume.ahead = new ReadAhead(extents, volume.cache, loader(extents, segments), ReadAhead.THREADS);
        return volume;
    }

    private static void requireSameStore(ExtentMap extents, SegmentReader segments) throws IOException {
        if (!extents.store().equals(segments.store())) {
            throw new IOException("the extent map points into chunk store " + extents.store() + ", not "
                    + segments.store() + ": deploy the VM again");
        }
    }

    /**
     * Opens a disk that reads a manifest's chunks from {@code chunks}. Closing the disk does not close {@code chunks}.
     */
    public static ManifestVolume of(Manifest manifest, ChunkReader chunks) {
        return new ManifestVolume(
                new ManifestExtents(manifest),
                (i, address) -> chunks.read(manifest.id(i), manifest.length(i), address),
                numbers -> {});
    }

    /** Adapts a manifest to {@link Extents}. */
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
    void copy(int i, int from, long address, int length) throws IOException {
        cache.copy(i, from, address, length);
    }

    ChunkCache cache() {
        return cache;
    }

    @Override
    void onRead(long offset, int length) {
        if (ahead != null) {
            ahead.onRead(offset, length);
        }
    }

    /** How often a chunk was read from its segment. */
    synchronized long chunkLoads() {
        return cache.loads();
    }

    @Override
    public synchronized void close() {
        cache.clear(); // The caller may close the segments next.
    }
}
