package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;

/** Writes the image that a manifest describes into a new sparse file, on several threads. */
public final class ImageExporter {
    private static final int WINDOW_BYTES = 1 << 20;

    /** The number of extents that a thread claims at a time. */
    private static final int SHARE = 64;

    private final ChunkReader chunks;
    private final int threads;

    /** Creates an exporter that reads from {@code chunks} on up to {@code threads} threads. */
    public ImageExporter(ChunkReader chunks, int threads) {
        this.chunks = chunks;
        this.threads = threads;
    }

    /**
     * Writes an image into an empty file. The caller must sync the file to make it durable.
     *
     * @throws dev.stardust.chunk.chunk.CorruptChunkException if a chunk does not match the manifest
     */
    public void export(Manifest manifest, NativeFile file, Progress progress) throws IOException {
        export(PatchedManifest.of(manifest), file, progress);
    }

    void export(PatchedManifest image, NativeFile file, Progress progress) throws IOException {
        Manifest manifest = image.extents();
        file.truncate(manifest.sizeBytes());
        AtomicInteger next = new AtomicInteger();
        Tally written = new Tally(progress, manifest.dataBytes());
        try (Pool pool = Pool.of(threads, "image-export")) {
            List<Future<Void>> parts = new ArrayList<>();
            for (int i = 0; i < pool.size(); i++) {
                parts.add(pool.threads().submit(() -> {
                    new Part(image, file, written).write(next);
                    return null;
                }));
            }
            try {
                await(parts);
            } finally {
                next.set(manifest.count()); // If one thread failed, this stops the others.
            }
        }
    }

    private static void await(List<Future<Void>> parts) throws IOException {
        try {
            for (Future<Void> part : parts) {
                part.get();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while exporting an image");
        } catch (ExecutionException e) {
            throw e.getCause() instanceof IOException io
                    ? new IOException(io.getMessage(), io)
                    : new IOException("exporting failed: " + e.getCause(), e.getCause());
        }
    }

    /** The work of one thread. */
    private final class Part {
        private final PatchedManifest image;
        private final Manifest manifest;
        private final NativeFile file;
        private final Tally written;
        private final NativeBuffer window = new NativeBuffer(WINDOW_BYTES);
        private long begin;
        private int filled;

        Part(PatchedManifest image, NativeFile file, Tally written) {
            this.image = image;
            this.manifest = image.extents();
            this.file = file;
            this.written = written;
        }

        void write(AtomicInteger next) throws IOException {
            for (int first = next.getAndAdd(SHARE); first < manifest.count(); first = next.getAndAdd(SHARE)) {
                int end = (int) Math.min(manifest.count(), (long) first + SHARE);
                for (int i = first; i < end; i++) {
                    read(i);
                }
                flush();
                file.startWriteback(manifest.offset(first), manifest.end(end - 1) - manifest.offset(first));
            }
        }

        private void read(int i) throws IOException {
            int length = manifest.length(i);
            if (manifest.offset(i) != begin + filled || filled + length > WINDOW_BYTES) {
                flush();
                begin = manifest.offset(i);
            }
            image.readExtent(i, chunks, window.address() + filled);
            filled += length;
        }

        private void flush() throws IOException {
            file.write(begin, window.address(), filled);
            written.add(filled);
            begin += filled;
            filled = 0;
        }
    }
}
