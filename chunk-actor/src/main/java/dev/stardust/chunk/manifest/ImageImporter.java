package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkSink;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Path;
import java.util.Arrays;

/**
 * Imports a disk image into a chunk store. It reads the image once, skips holes, and splits, hashes, compresses and
 * stores the data on several cores. Optionally it computes the image's SHA-256 in parallel. It uses a few MiB of memory per
 * thread.
 */
public final class ImageImporter {
    private static final int WINDOW_BYTES = 1 << 20;
    private static final long HOLE_STEP_BYTES = 64L << 20;

    private final ChunkSink sink;
    private final int threads;

    /** Imports into {@code sink} on up to one thread for each processor. */
    public ImageImporter(ChunkSink sink) {
        this(sink, Runtime.getRuntime().availableProcessors());
    }

    /** Imports into {@code sink} on up to {@code threads} threads. */
    public ImageImporter(ChunkSink sink, int threads) {
        this.sink = sink;
        this.threads = threads;
    }

    /**
     * Imports an image; when this returns, chunks and manifest are on stable storage.
     *
     * @throws IOException when the file cannot be a disk image, cannot be read, changes meanwhile, or the sink fails
     */
    public ImportResult importImage(Path image, Progress progress) throws IOException {
        try (RawFile file = RawFile.open(image)) {
            return importImage(file, true, progress);
        }
    }

    /**
     * Like {@link #importImage(Path, Progress)}, but reads from {@code data}.
     *
     * @param digest whether to compute the SHA-256 of the whole image, holes included, which costs as much as the
     *     rest of the import
     */
    public ImportResult importImage(DiskData data, boolean digest, Progress progress) throws IOException {
        try (DataChunker chunker = new DataChunker(sink, FastCdc.DISK, threads);
                StreamDigest sha256 = digest ? new BackgroundSha256(WINDOW_BYTES) : StreamDigest.none(WINDOW_BYTES)) {
            long[] boundaries = data.boundaries();
            long position = 0;
            while (true) {
                NativeBuffer window = sha256.take();
                int n = data.read(window.address(), WINDOW_BYTES);
                if (n == 0) {
                    break;
                }
                zeros(position, data.offset(), data.expectedBytes(), sha256, progress);
                sha256.digest(window, n);
                split(chunker, boundaries, data.offset(), window.address(), n);
                position = data.offset() + n;
                progress.bytes(position, data.expectedBytes());
            }
            long size = data.sizeBytes();
            zeros(position, size, size, sha256, progress);
            Manifest manifest = chunker.finish(size);
            String whole = sha256.finish();
            ChunkId root = ManifestStore.write(manifest, sink);
            sink.sync();
            progress.bytes(size, size);
            return new ImportResult(
                    root, manifest, size, whole, manifest.count(), chunker.newChunks(), chunker.storedBytes());
        }
    }

    private static void split(DataChunker chunker, long[] boundaries, long offset, long address, int length)
            throws IOException {
        int found = Arrays.binarySearch(boundaries, offset);
        int done = 0;
        for (int i = found < 0 ? -found - 1 : found; i < boundaries.length && boundaries[i] <= offset + length; i++) {
            int end = (int) (boundaries[i] - offset);
            chunker.data(offset + done, address + done, end - done);
            chunker.boundary();
            done = end;
        }
        chunker.data(offset + done, address + done, length - done);
    }

    /** Hashes a hole in steps, so that progress is still reported while a large hole is hashed. */
    private static void zeros(long begin, long end, long total, StreamDigest sha256, Progress progress)
            throws InterruptedIOException {
        for (long position = begin; position < end; ) {
            long step = Math.min(HOLE_STEP_BYTES, end - position);
            sha256.digestZeros(step);
            position += step;
            progress.bytes(position, total);
        }
    }
}
