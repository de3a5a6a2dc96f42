package dev.stardust.chunk.format;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.store.ChunkReader;
import dev.stardust.chunk.store.file.BulkInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.function.Supplier;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;

/** Reads the entries of an uncompressed tar, and skips unwanted content without reading it. */
public final class SeekingTar implements AutoCloseable {
    /** Reads a range that lies in the tar. */
    @FunctionalInterface
    interface Source {
        ByteBuffer read(long offset, int length) throws IOException;
    }

    private final Source source;
    private final long sizeBytes;
    private final Slice all;
    private final CheckedTar tar;
    private long contentAt;
    private long contentEnd;

    SeekingTar(Source source, long sizeBytes) {
        this.source = source;
        this.sizeBytes = sizeBytes;
        all = new Slice(0, sizeBytes);
        tar = new CheckedTar(all, StandardCharsets.ISO_8859_1);
    }

    /** Opens a tar in the chunk store. */
    public static SeekingTar of(Manifest file, ChunkReader chunks) {
        return new SeekingTar(new StoredBytes(file, chunks)::read, file.sizeBytes());
    }

    /** Returns the next entry, or null at the end. */
    public TarArchiveEntry next() throws IOException {
        all.skipUntil = contentEnd;
        TarArchiveEntry entry = tar.getNextEntry();
        contentAt = all.position;
        contentEnd = entry == null || entry.isSparse() || entry.isDirectory()
                ? contentAt
                : contentAt + Math.min(entry.getSize(), sizeBytes - contentAt);
        return entry;
    }

    /** Returns the content of the current entry, which must not be sparse. */
    public InputStream content() {
        return contentForLater().get();
    }

    /** Returns a supplier of the current entry's content, which stays valid after {@link #next}. */
    Supplier<InputStream> contentForLater() {
        long from = contentAt;
        long to = contentEnd;
        return () -> new Slice(from, to);
    }

    CheckedTar reader() {
        return tar;
    }

    @Override
    public void close() throws IOException {
        tar.close();
    }

    private final class Slice extends BulkInputStream {
        private final long end;
        private long position;
        /** The library skips by reading and discarding, so reads before this offset only advance the position. */
        private long skipUntil;

        Slice(long position, long end) {
            this.position = position;
            this.end = end;
        }

        @Override
        public int available() {
            return (int) Math.min(Integer.MAX_VALUE, end - position);
        }

        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
            int n = Math.min(length, available());
            if (n == 0) {
                return length == 0 ? 0 : -1;
            }
            if (position + n > skipUntil) {
                source.read(position, n).get(bytes, offset, n);
            }
            position += n;
            return n;
        }
    }
}
