package dev.stardust.vm.worker.mirror;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.DirtyBlocks;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.SharedMaps;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.Arrays;
import java.util.BitSet;
import java.util.concurrent.atomic.AtomicLong;

/** A real copy of a mirror: a {@link MachineDisk} with its {@link DirtyRegionFile}. */
public final class DiskCopy implements MirrorDisk, AutoCloseable {
    private static final RegionLayout LAYOUT = RegionLayout.STANDARD;
    private static final int BLOCK_BYTES = DeltaVolume.BLOCK_BYTES;
    private static final byte[] ZEROS = new byte[BLOCK_BYTES];

    /** A standby whose sync takes seconds is dropped, so unsynced writes must not pile up in the page cache. */
    private static final long WRITEBACK_BYTES = 4 << 20;

    private final CopyPaths paths;
    private final MachineDisk disk;
    private final DirtyRegionFile dirty;
    private final NativeBuffer scratch = new NativeBuffer(2 * LAYOUT.pieceBytes());

    private final AtomicLong cachedBytes = new AtomicLong();

    /** Null unless {@link #relateTo} was called. */
    private ChunkId otherOrigin;

    private ChunkSource manifests;

    /** The disk stays the caller's. */
    public DiskCopy(CopyPaths paths, MachineDisk disk) throws IOException {
        this.paths = paths;
        this.disk = disk;
        dirty = DirtyRegionFile.open(paths.dirtyRegions());
        try {
            // A killed process may have left writes in the page cache. They read like durable ones.
            dirty.sync();
            DiskLayers layers = paths.layers();
            for (int layer = layers.ground(); layer <= layers.top(); layer++) {
                try (NativeFile file = NativeFile.openRead(layers.delta(layer))) {
                    file.sync();
                }
            }
        } catch (IOException e) {
            dirty.close();
            throw e;
        }
    }

    @Override
    public RegionLayout layout() {
        return LAYOUT;
    }

    @Override
    public long sizeBytes() {
        return disk.sizeBytes();
    }

    @Override
    public String origin() throws IOException {
        return (otherOrigin == null ? SharedMaps.rootOf(paths.extents()) : otherOrigin).hex();
    }

    /**
     * Describes this copy in relation to the origin of the primary copy, which a snapshot may have changed. Copies with
     * different origins would be compared in all regions, also the empty ones.
     */
    public void relateTo(ChunkId origin, ChunkSource source) {
        otherOrigin = origin;
        manifests = source;
    }

    private void addOriginDifferences(BitSet regions) {
        try {
            ChunkId origin = SharedMaps.rootOf(paths.extents());
            if (!otherOrigin.equals(origin)) {
                Manifest own = read(origin);
                Manifest other = read(otherOrigin);
                own.forEachNotIn(other, i -> regions.set(LAYOUT.regionOf(own.offset(i)), LAYOUT.regions(own.end(i))));
                other.forEachNotIn(
                        own, i -> regions.set(LAYOUT.regionOf(other.offset(i)), LAYOUT.regions(other.end(i))));
            }
        } catch (IOException | UncheckedIOException unknown) {
            regions.set(0, LAYOUT.regions(sizeBytes()));
        }
    }

    private Manifest read(ChunkId root) throws IOException {
        return root.isZero() ? Manifest.builder(sizeBytes()).build() : ManifestStore.read(root, manifests);
    }

    @Override
    public BitSet writtenRegions() {
        BitSet written = new BitSet();
        if (otherOrigin != null) {
            addOriginDifferences(written);
        }
        DirtyBlocks blocks = disk.writtenBlocks();
        for (long block = blocks.next(0); block < blocks.size(); ) {
            int region = LAYOUT.regionOf(block * BLOCK_BYTES);
            written.set(region);
            block = blocks.next((region + 1) * LAYOUT.regionBytes() / BLOCK_BYTES);
        }
        return written;
    }

    @Override
    public byte[] read(long offset, int length) throws IOException {
        if (offset < 0 || length > sizeBytes() - offset) {
            throw new IOException("cannot read beyond the end of " + paths.delta());
        }
        byte[] data = new byte[length];
        for (int at = 0; at < length; at += scratch.capacity()) {
            int count = Math.min(scratch.capacity(), length - at);
            disk.read(offset + at, scratch.address(), count);
            scratch.buffer().get(0, data, at, count);
        }
        return data;
    }

    /** A piece of zeros has a digest of zeros, so that holes need not be read. */
    @Override
    public byte[] digests(int region) throws IOException {
        long start = region * LAYOUT.regionBytes();
        long end = Math.min(start + LAYOUT.regionBytes(), sizeBytes());
        if (start < 0 || start >= end) {
            throw new IOException(paths.delta() + " has no region " + region);
        }
        int pieces = (int) ((end - start + LAYOUT.pieceBytes() - 1) / LAYOUT.pieceBytes());
        byte[] digests = new byte[pieces * RegionLayout.DIGEST_BYTES];
        ByteBuffer hash = ByteBuffer.allocate(ChunkId.BYTES);
        long holeEnd = start;
        for (int piece = 0; piece < pieces; piece++) {
            long offset = start + (long) piece * LAYOUT.pieceBytes();
            int length = (int) Math.min(LAYOUT.pieceBytes(), end - offset);
            holeEnd = holeEnd > offset ? holeEnd : offset - disk.extent(offset, end - offset);
            if (holeEnd < offset + length) {
                disk.read(offset, scratch.address(), length);
                if (!NativeBuffer.isZero(scratch.address(), length)) {
                    Blake3.hash(scratch.address(), length).put(hash, 0);
                    hash.get(0, digests, piece * RegionLayout.DIGEST_BYTES, RegionLayout.DIGEST_BYTES);
                }
            }
        }
        return digests;
    }

    @Override
    public void write(long offset, byte[] data) throws IOException {
        write(offset, data, 0, data.length);
    }

    private void write(long offset, byte[] data, int from, int to) throws IOException {
        for (int at = from; at < to; at += scratch.capacity()) {
            int count = Math.min(scratch.capacity(), to - at);
            scratch.buffer().put(0, data, at, count);
            disk.write(offset + at, scratch.address(), count);
        }
        if (cachedBytes.addAndGet(to - from) >= WRITEBACK_BYTES) {
            cachedBytes.set(0);
            disk.startWriteback();
        }
    }

    /** What a repair does to a block. */
    private enum Change {
        NONE,
        ZERO,
        WRITE
    }

    @Override
    public void repair(long offset, byte[] data) throws IOException {
        byte[] present = read(offset, data.length);
        for (int from = 0; from < data.length; ) {
            Change change = changeAt(from, present, data);
            int to = from;
            do {
                to = Math.min(to + BLOCK_BYTES, data.length);
            } while (to < data.length && changeAt(to, present, data) == change);
            if (change == Change.WRITE) {
                write(offset, data, from, to);
            } else if (change == Change.ZERO) {
                disk.zero(offset + from, to - from);
            }
            from = to;
        }
    }

    private static Change changeAt(int from, byte[] present, byte[] wanted) {
        int to = Math.min(from + BLOCK_BYTES, wanted.length);
        if (Arrays.equals(present, from, to, wanted, from, to)) {
            return Change.NONE;
        }
        return Arrays.equals(wanted, from, to, ZEROS, 0, to - from) ? Change.ZERO : Change.WRITE;
    }

    @Override
    public void zero(long offset, long length) throws IOException {
        disk.zero(offset, length);
    }

    @Override
    public void sync() throws IOException {
        cachedBytes.set(0);
        disk.flush();
    }

    @Override
    public void markFailed() throws IOException {
        if (!paths.hasFailed()) {
            Files.createFile(paths.failure());
        }
    }

    @Override
    public BitSet loadDirty() throws IOException {
        return dirty.load(LAYOUT.regions(sizeBytes()));
    }

    @Override
    public void storeDirty(BitSet regions) throws IOException {
        dirty.store(regions, LAYOUT.regions(sizeBytes()));
    }

    @Override
    public void close() throws IOException {
        dirty.close();
    }
}
