package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkSink;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.function.Consumer;

/**
 * Hashes and stores batches of chunks on several threads, and builds the manifest in submission order. A batch's buffer
 * is reused once its chunks are in the manifest, so memory use is bounded.
 */
final class ChunkPipeline implements AutoCloseable {
    static final int BATCH_BYTES = 1 << 20;
    private static final int MAX_PIECES = 4096;

    private final ChunkSink sink;
    private final Manifest parent;
    private final int maxBatches;
    private final ArrayBlockingQueue<Batch> free;
    private final Pool pool;
    private final Manifest.Builder manifest = Manifest.builder(Manifest.MAX_SIZE_BYTES);
    private final Map<Long, Batch> finished = new HashMap<>();
    private int batches = 1;
    private long submitted;
    private long inManifest;
    private long newChunks;
    private long storedBytes;
    private IOException failure;

    ChunkPipeline(ChunkSink sink, int threadCount) {
        this(sink, null, threadCount);
    }

    /** @param parent an image whose chunks are durable and need not be stored again at the same offset; may be null */
    ChunkPipeline(ChunkSink sink, Manifest parent, int threadCount) {
        this.sink = sink;
        this.parent = parent;
        Batch first = new Batch(); // If this fails, nobody would close the pool.
        pool = Pool.of(threadCount, "chunk-put");
        maxBatches = 2 * pool.size() + 1;
        free = new ArrayBlockingQueue<>(maxBatches);
        free.add(first);
    }

    /** A part of a batch: bytes to store, or extents that are already stored. */
    private sealed interface Piece {}

    private record Bytes(long offset, int at, int length) implements Piece {}

    private record Known(Consumer<Manifest.Builder> extents) implements Piece {}

    /** A buffer and the chunks in it. */
    static final class Batch {
        private final NativeBuffer memory = new NativeBuffer(BATCH_BYTES);
        private final List<Piece> pieces = new ArrayList<>();
        private final List<ChunkId> ids = new ArrayList<>();
        private long number;
        private long newChunks;
        private long storedBytes;

        long address() {
            return memory.address();
        }

        /** Adds {@code length} bytes at {@code at} of the memory as the chunk at {@code offset} of the image. */
        void add(long offset, int at, int length) {
            pieces.add(new Bytes(offset, at, length));
        }

        /** Adds extents whose chunks are stored already. */
        void addKnown(Consumer<Manifest.Builder> extents) {
            pieces.add(new Known(extents));
        }

        boolean isEmpty() {
            return pieces.isEmpty();
        }

        boolean isFull() {
            return pieces.size() >= MAX_PIECES;
        }

        private void store(ChunkSink sink, Manifest parent) throws IOException {
            for (Piece piece : pieces) {
                if (piece instanceof Bytes p) {
                    ChunkId id = Blake3.hash(memory.address() + p.at, p.length);
                    if (parent != null && id.equals(parent.idAt(p.offset))) {
                        sink.skip(p.length);
                    } else {
                        int stored = sink.put(id, memory.buffer().slice(p.at, p.length));
                        newChunks += stored > 0 ? 1 : 0;
                        storedBytes += stored;
                    }
                    ids.add(id);
                }
            }
        }

        private void clear() {
            pieces.clear();
            ids.clear();
            newChunks = 0;
            storedBytes = 0;
        }
    }

    /**
     * Returns an empty batch, and blocks until one is free.
     *
     * @throws IOException if storing an earlier batch failed
     */
    Batch take() throws IOException {
        if (free.isEmpty() && batches < maxBatches) {
            free.add(new Batch());
            batches++;
        }
        return awaitFree();
    }

    private Batch awaitFree() throws IOException {
        Batch b;
        try {
            b = free.take();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted while storing chunks");
        }
        rethrow();
        return b;
    }

    void submit(Batch batch) {
        batch.number = submitted++;
        pool.threads().execute(() -> run(batch));
    }

    private void run(Batch batch) {
        IOException failed = null;
        try {
            batch.store(sink, parent);
        } catch (IOException e) {
            failed = e;
        } catch (RuntimeException | Error e) {
            failed = new IOException("storing chunks failed: " + e, e);
        }
        synchronized (this) {
            if (failed != null && failure == null) {
                failure = failed;
            }
            finished.put(batch.number, batch);
            for (Batch b = finished.remove(inManifest); b != null; b = finished.remove(inManifest)) {
                if (failure == null) {
                    append(b);
                }
                b.clear();
                inManifest++;
                free.add(b);
            }
        }
    }

    private void append(Batch b) {
        Iterator<ChunkId> ids = b.ids.iterator();
        try {
            for (Piece piece : b.pieces) {
                if (piece instanceof Bytes p) {
                    manifest.add(p.offset, p.length, ids.next());
                } else if (piece instanceof Known known) {
                    known.extents.accept(manifest);
                }
            }
        } catch (RuntimeException e) {
            failure = new IOException(e.getMessage(), e);
        }
        newChunks += b.newChunks;
        storedBytes += b.storedBytes;
    }

    /** Waits for all submitted batches. Every batch taken must have been submitted or given back. */
    Manifest finish(long sizeBytes) throws IOException {
        for (int i = 0; i < batches; i++) {
            awaitFree();
        }
        return manifest.build(sizeBytes);
    }

    /** Puts back a batch that was taken but not filled. */
    void release(Batch batch) {
        free.add(batch);
    }

    synchronized long newChunks() {
        return newChunks;
    }

    synchronized long storedBytes() {
        return storedBytes;
    }

    private synchronized void rethrow() throws IOException {
        if (failure != null) {
            throw new IOException(failure.getMessage(), failure);
        }
    }

    /** Stops the threads. After this returns, none of them uses the sink. */
    @Override
    public void close() {
        pool.close();
    }
}
