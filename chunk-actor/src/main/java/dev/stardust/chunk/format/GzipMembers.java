package dev.stardust.chunk.format;

import dev.stardust.chunk.store.file.BulkInputStream;
import java.io.BufferedInputStream;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import org.apache.commons.compress.compressors.gzip.GzipCompressorInputStream;

/**
 * Decompresses a gzip stream of one or more members. The JDK's reader silently stops at a member whose header is truncated or
 * damaged; the library's rejects the padding and signatures that some vendors append.
 */
final class GzipMembers extends BulkInputStream {
    private static final int MAGIC_FIRST = 0x1f;
    private static final int MAGIC_SECOND = 0x8b;
    private static final int HEADER_BYTES = 10;
    private static final int FLAGS_AT = 3;
    private static final int HAS_EXTRA_FIELD = 1 << 2;

    /** More than this after the last member is not a signature but data that would be lost. */
    private static final int MAX_TRAILER_BYTES = 64 << 10;

    private final BufferedInputStream source;

    /** Null after the last member. It releases its inflater when it reaches its end. */
    private InputStream member;

    GzipMembers(BufferedInputStream source) throws IOException {
        this.source = source;
        member = openMember();
    }

    /** Hides the extra field from the library, which rejects free-form ones such as the footer of a stargz layer. */
    private InputStream openMember() throws IOException {
        DataInputStream data = new DataInputStream(source);
        byte[] header = new byte[HEADER_BYTES];
        data.readFully(header);
        if ((header[FLAGS_AT] & HAS_EXTRA_FIELD) != 0) {
            header[FLAGS_AT] = (byte) (header[FLAGS_AT] & ~HAS_EXTRA_FIELD);
            data.skipNBytes(Short.toUnsignedInt(Short.reverseBytes(data.readShort())));
        }
        InputStream edited = new ByteArrayInputStream(header);
        // Unlike a SequenceInputStream this supports mark and reset, with which the library stops at the member's end.
        return new GzipCompressorInputStream(new FilterInputStream(source) {
            @Override
            public int read() throws IOException {
                return (edited.available() > 0 ? edited : in).read();
            }

            @Override
            public int read(byte[] bytes, int offset, int length) throws IOException {
                return (edited.available() > 0 ? edited : in).read(bytes, offset, length);
            }
        });
    }

    @Override
    public int read(byte[] bytes, int offset, int length) throws IOException {
        while (member != null) {
            int n = member.read(bytes, offset, length);
            if (n >= 0) {
                return n;
            }
            member = nextMember();
        }
        return -1;
    }

    private InputStream nextMember() throws IOException {
        source.mark(2);
        int first = source.read();
        int second = source.read();
        source.reset();
        if (first == MAGIC_FIRST && (second == MAGIC_SECOND || second < 0)) {
            return openMember();
        }
        int nonZero = 0;
        for (int next = source.read(); next >= 0; next = source.read()) {
            if (next != 0 && ++nonZero > MAX_TRAILER_BYTES) {
                throw new IOException("the gzip data is followed by data in another format");
            }
        }
        return null;
    }

    @Override
    public void close() throws IOException {
        (member != null ? member : source).close();
    }
}
