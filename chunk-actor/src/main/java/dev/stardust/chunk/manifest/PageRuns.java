package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.CorruptChunkException;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.AtomicFile;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkSource;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.function.LongPredicate;
import java.util.function.LongUnaryOperator;

/**
 * Stores guest RAM as chunks, and writes any manifest back to a file. Each chunk is a run of up to 16 non-zero 4 KiB
 * pages. Runs never cross a 64 KiB boundary, so a changed page affects only the chunks of its own 64 KiB.
 */
public final class PageRuns {
    /** Bytes of a page. */
    public static final int PAGE_BYTES = 4096;

    /** The pages between two boundaries that no chunk crosses. */
    public static final int WINDOW_PAGES = 16;

    private static final int MOST_THREADS = 8;
    private static final int WINDOW_BYTES = WINDOW_PAGES * PAGE_BYTES;

    private PageRuns() {}

    /**
     * Stores the memory at {@code address}, a multiple of 4096 that must not change meanwhile. Chunks are durable after
     * the sink's next sync; {@link ManifestStore#write} stores the manifest.
     *
     * @param length bytes, a multiple of 4096
     * @param threads how many threads hash and compress
     */
    public static Manifest store(long address, long length, ChunkSink sink, int threads) throws IOException {
        return store(address, length, page -> true, sink, threads);
    }

    /**
     * Stores memory, but treats pages whose numbers {@code mayHold} rejects as zero. Reading them would allocate memory
     * for the holes of a mapped file.
     */
    public static Manifest store(long address, long length, LongPredicate mayHold, ChunkSink sink, int threads)
            throws IOException {
        LongUnaryOperator next = page -> {
            while (page < length / PAGE_BYTES && !mayHold.test(page)) {
                page++;
            }
            return page;
        };
        return storeSparse(address, length, next, null, sink, threads);
    }

    /**
     * Stores memory in a time that does not depend on the size of its holes.
     *
     * @param nextPage returns the first page at or after its argument that may hold data, or -1
     * @param parent an earlier memory whose chunks are durable, so that unchanged runs are only hashed; may be null
     */
    public static Manifest storeSparse(
            long address, long length, LongUnaryOperator nextPage, Manifest parent, ChunkSink sink, int threads)
            throws IOException {
        if (length <= 0 || length % PAGE_BYTES != 0 || address % PAGE_BYTES != 0) {
            throw new IllegalArgumentException(
                    "the memory's address and length must be multiples of the page size, 4096 bytes");
        }
        try (ChunkPipeline pipeline = new ChunkPipeline(sink, parent, threads)) {
            ChunkPipeline.Batch batch = pipeline.take();
            int filled = 0;
            for (long at = 0; at >= 0 && at < length; ) {
                int run = run(address, at, length, page -> nextPage.applyAsLong(page) == page);
                if (run == 0) {
                    at = nextPage.applyAsLong(at / PAGE_BYTES + 1) * PAGE_BYTES;
                    continue;
                }
                if (filled + run > ChunkPipeline.BATCH_BYTES) {
                    pipeline.submit(batch);
                    batch = pipeline.take();
                    filled = 0;
                }
                NativeBuffer.copy(address + at, batch.address() + filled, run);
                batch.add(at, filled, run);
                filled += run;
                at += run;
            }
            pipeline.submit(batch);
            return pipeline.finish(length);
        }
    }

    /**
     * Stores each of these pages as a chunk of its own, even if it is zero.
     *
     * @param pages pages beyond {@code length} are ignored
     */
    public static Manifest storePages(long address, long length, BitSet pages, ChunkSink sink, int threads)
            throws IOException {
        try (ChunkPipeline pipeline = new ChunkPipeline(sink, threads)) {
            ChunkPipeline.Batch batch = pipeline.take();
            int filled = 0;
            for (int page = pages.nextSetBit(0);
                    page >= 0 && page < length / PAGE_BYTES;
                    page = pages.nextSetBit(page + 1)) {
                if (filled == ChunkPipeline.BATCH_BYTES) {
                    pipeline.submit(batch);
                    batch = pipeline.take();
                    filled = 0;
                }
                long at = (long) page * PAGE_BYTES;
                NativeBuffer.copy(address + at, batch.address() + filled, PAGE_BYTES);
                batch.add(at, filled, PAGE_BYTES);
                filled += PAGE_BYTES;
            }
            pipeline.submit(batch);
            return pipeline.finish(length);
        }
    }

    /** Returns the length of the run of non-zero pages at {@code at}, or 0 if that page is zero. */
    private static int run(long address, long at, long length, LongPredicate mayHold) {
        long end = Math.min(length, (at / WINDOW_BYTES + 1) * WINDOW_BYTES);
        long p = at;
        while (p < end && mayHold.test(p / PAGE_BYTES) && !NativeBuffer.isZero(address + p, PAGE_BYTES)) {
            p += PAGE_BYTES;
        }
        return (int) (p - at);
    }

    /**
     * Writes the image that a manifest describes to a sparse file, atomically and durably.
     *
     * @throws IOException also if a chunk does not match the manifest
     */
    public static void materialise(Manifest manifest, ChunkSource source, Path target) throws IOException {
        materialise(PatchedManifest.of(manifest), source, target);
    }

    static void materialise(PatchedManifest manifest, ChunkSource source, Path target) throws IOException {
        ChunkReader checked = source instanceof ChunkTier tier
                ? tier
                : (id, length, address) -> {
                    byte[] raw = source.fetch(id);
                    if (raw.length != length || !Blake3.hash(raw).equals(id)) {
                        throw new CorruptChunkException("chunk " + id + " does not match the hash or the length ("
                                + length + " bytes) in the manifest");
                    }
                    NativeBuffer.copy(raw, 0, address, length);
                };
        // Half of the threads wait for the disk.
        int threads = source instanceof ChunkTier
                ? Math.min(MOST_THREADS, 2 * Runtime.getRuntime().availableProcessors())
                : 1;
        AtomicFile.write(target, file -> new ImageExporter(checked, threads).export(manifest, file, Progress.NONE));
    }
}
