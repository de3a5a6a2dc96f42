package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.ChunkSink;
import java.io.IOException;
import java.util.function.Consumer;

/**
 * Splits a disk's data, given in ascending order, into chunks and builds its manifest. A run of zero 4 KiB blocks of at
 * least {@link #HOLE_BYTES} becomes a hole, and FastCDC splits the data between two holes independently. The manifest
 * therefore depends only on the data, not on how sparse the file is or how it was read. Not thread safe.
 */
public final class DataChunker implements AutoCloseable {
    /** Zero runs shorter than this are stored with the data around them, where they compress to almost nothing. */
    public static final int HOLE_BYTES = 32 << 10;

    private static final int BLOCK_BYTES = 4096;
    private static final NativeBuffer ZEROS = new NativeBuffer(HOLE_BYTES);

    private final ChunkPipeline pipeline;
    private final FastCdc cdc;
    private ChunkPipeline.Batch batch;
    /** The bytes in the batch. Those from {@code uncut} on are not yet split into chunks. */
    private int filled;

    private int uncut;
    /** Offset in the image of the byte after the last one given. */
    private long position;
    /** The number of zero bytes just before {@code position} that may still become a hole. */
    private long zeros;

    private boolean inRun;

    /**
     * Creates a chunker for one image.
     *
     * @param threads the maximum number of threads that hash, compress and write to {@code sink}
     */
    public DataChunker(ChunkSink sink, FastCdc cdc, int threads) throws IOException {
        this.cdc = cdc;
        pipeline = new ChunkPipeline(sink, threads);
        try {
            batch = pipeline.take();
        } catch (IOException e) {
            pipeline.close();
            throw e;
        }
    }

    /** Copies in {@code length} bytes at {@code offset}, which must not be before the end of the previous data. */
    public void data(long offset, long address, int length) throws IOException {
        skipTo(offset);
        int start = 0;
        int n;
        for (int at = 0; at < length; at += n) {
            int toBlockEnd = BLOCK_BYTES - (int) ((offset + at) % BLOCK_BYTES);
            n = Math.min(toBlockEnd, length - at);
            if (NativeBuffer.isZero(address + at, n)) {
                append(address + start, at - start);
                start = at + n;
                zero(n);
            } else if (zeros > 0 || !inRun) {
                startOrExtendRun();
            }
        }
        append(address + start, length - start);
    }

    /** Like {@link #data}, but chunks cover exactly the given bytes: zeros are stored, and every gap is a hole. */
    public void dense(long offset, long address, int length) throws IOException {
        skipTo(offset);
        if (zeros > 0) {
            endRun();
            zeros = 0;
        }
        inRun = true;
        append(address, length);
    }

    /** Forces a chunk boundary, so that the following data is split independently of the previous data. */
    public void boundary() throws IOException {
        endRun();
    }

    /** Copies in exactly one chunk at {@code offset}, which must not be before the end of the previous data. */
    public void chunk(long offset, long address, int length) throws IOException {
        skipTo(offset);
        endRun();
        zeros = 0;
        if (filled + length > ChunkPipeline.BATCH_BYTES || batch.isFull()) {
            nextBatch();
        }
        NativeBuffer.copy(address, batch.address() + filled, length);
        batch.add(offset, filled, length);
        filled += length;
        uncut = filled;
        position = offset + length;
    }

    /** Adds the stored extents of {@link Manifest.Builder#keep}. */
    public void keep(Manifest base, long from, long to) throws IOException {
        int first = base.firstEndingAfter(from);
        if (from < to && first < base.count() && base.offset(first) < to) {
            keep(from, to, manifest -> manifest.keep(base, from, to));
        }
    }

    private void keep(long from, long to, Consumer<Manifest.Builder> extents) throws IOException {
        skipTo(from);
        endRun();
        zeros = 0;
        if (batch.isFull()) {
            nextBatch();
        }
        batch.addKnown(extents);
        position = to;
    }

    /**
     * Completes an image of {@code sizeBytes} and waits until all chunks are written. They are durable after the sink's
     * next sync.
     */
    public Manifest finish(long sizeBytes) throws IOException {
        endRun();
        if (batch.isEmpty()) {
            pipeline.release(batch);
        } else {
            pipeline.submit(batch);
        }
        return pipeline.finish(sizeBytes);
    }

    /** Returns the number of chunks that were new to the sink. Valid after {@link #finish(long)}. */
    public long newChunks() {
        return pipeline.newChunks();
    }

    /** Returns the bytes by which the sink grew. Valid after {@link #finish(long)}. */
    public long storedBytes() {
        return pipeline.storedBytes();
    }

    @Override
    public void close() {
        pipeline.close();
    }

    private void skipTo(long offset) throws IOException {
        if (offset < position) {
            throw new IllegalArgumentException(
                    "data must be added in ascending order, but offset " + offset + " is before " + position);
        }
        zero(offset - position);
    }

    private void zero(long length) throws IOException {
        zeros += length;
        position += length;
        if (inRun && zeros >= HOLE_BYTES) {
            endRun();
        }
    }

    /** Called before non-zero data: adds the pending zeros to the current run, or starts a new run. */
    private void startOrExtendRun() throws IOException {
        int n = inRun ? (int) zeros : 0;
        zeros = 0;
        position -= n;
        append(ZEROS.address(), n);
        inRun = true;
    }

    private void append(long address, int length) throws IOException {
        for (int done = 0; done < length; ) {
            if (filled == ChunkPipeline.BATCH_BYTES) {
                cut(cdc.maxBytes());
                nextBatch();
            }
            int n = Math.min(length - done, ChunkPipeline.BATCH_BYTES - filled);
            NativeBuffer.copy(address + done, batch.address() + filled, n);
            filled += n;
            position += n;
            done += n;
        }
    }

    private void endRun() throws IOException {
        if (inRun) {
            cut(1);
            inRun = false;
            if (filled == ChunkPipeline.BATCH_BYTES) {
                nextBatch();
            }
        }
    }

    /** Splits off chunks while at least {@code needed} bytes remain. */
    private void cut(int needed) {
        long end = position - zeros;
        while (filled - uncut >= needed) {
            int n = cdc.cut(batch.address() + uncut, filled - uncut);
            batch.add(end - (filled - uncut), uncut, n);
            uncut += n;
        }
    }

    /** Submits the batch and moves its unsplit bytes to a new one. */
    private void nextBatch() throws IOException {
        ChunkPipeline.Batch next = pipeline.take();
        int rest = filled - uncut;
        NativeBuffer.copy(batch.address() + uncut, next.address(), rest);
        pipeline.submit(batch);
        batch = next;
        filled = rest;
        uncut = 0;
    }
}
