package dev.stardust.chunk.format;

import dev.stardust.chunk.store.file.BulkInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/**
 * A temporary file that holds the contents of all files of an unpacked archive, one after another. Closing it deletes
 * the file. Only one thread at a time may append or copy.
 */
final class Spool implements AutoCloseable {
    private static final int PIECE_BYTES = 1 << 20;

    private final Path path;
    private final FileChannel file;
    private final long limitBytes;

    /** One shared buffer, because there may be a million mostly small files. */
    private final ByteBuffer piece = ByteBuffer.allocate(PIECE_BYTES);

    private long end;

    /**
     * Creates an empty spool.
     *
     * @param limitBytes the size limit
     */
    Spool(Path directory, long limitBytes) throws IOException {
        path = Files.createTempFile(Files.createDirectories(directory), "spool-", "");
        file = FileChannel.open(path, StandardOpenOption.READ, StandardOpenOption.WRITE);
        this.limitBytes = limitBytes;
    }

    long sizeBytes() {
        return end;
    }

    /** Appends the rest of a stream. */
    Range append(InputStream from) throws IOException {
        long begin = end;
        for (int n = from.read(piece.array()); n >= 0; n = from.read(piece.array())) {
            if (end + n > limitBytes) {
                throw new BadArchiveException("the archive unpacks to more than the limit of " + limitBytes + " bytes");
            }
            piece.clear().limit(n);
            while (piece.hasRemaining()) {
                end += file.write(piece, end);
            }
        }
        return new Range(begin, end - begin);
    }

    /** Bytes that were appended together. */
    final class Range implements Content {
        private final long at;
        private final long length;

        private Range(long at, long length) {
            this.at = at;
            this.length = length;
        }

        @Override
        public long sizeBytes() {
            return length;
        }

        @Override
        public void copyTo(OutputStream to) throws IOException {
            copy(at, length, to);
        }

        /** Reads them again; several may be read at once. */
        InputStream open() {
            return Spool.this.open(at, length);
        }
    }

    private void copy(long at, long length, OutputStream to) throws IOException {
        for (long done = 0; done < length; ) {
            piece.clear().limit((int) Math.min(PIECE_BYTES, length - done));
            int n = file.read(piece, at + done);
            if (n < 0) {
                throw new IOException("unexpected end of the temporary file " + path);
            }
            to.write(piece.array(), 0, n);
            done += n;
        }
    }

    private InputStream open(long at, long length) {
        return new BulkInputStream() {
            private long done;

            /** Some gzip readers stop after a member unless more bytes are reported as available. */
            @Override
            public int available() {
                return (int) Math.min(Integer.MAX_VALUE, length - done);
            }

            @Override
            public int read(byte[] bytes, int offset, int count) throws IOException {
                if (done == length) {
                    return -1;
                }
                int n = file.read(ByteBuffer.wrap(bytes, offset, (int) Math.min(count, length - done)), at + done);
                done += Math.max(0, n);
                return n;
            }
        };
    }

    @Override
    public void close() throws IOException {
        try (file) {
            Files.deleteIfExists(path);
        }
    }
}
