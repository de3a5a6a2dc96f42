package dev.stardust.chunk.format;

import com.github.luben.zstd.ZstdInputStream;
import java.io.BufferedInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;
import org.apache.commons.compress.compressors.bzip2.BZip2CompressorInputStream;
import org.tukaani.xz.XZInputStream;

/** Decompresses gzip, zstd, xz and bzip2 streams, which are recognized by their first bytes. */
public final class Compressed {
    private static final String GZIP = "\u001f\u008b\b";

    /** A frame, or a skippable frame as pzstd writes it first. */
    private static final Pattern ZSTD = Pattern.compile("\\(\u00b5/\u00fd|[P-_]\\*M\u0018");

    private static final String XZ = "\u00fd7zXZ\0";
    private static final Pattern BZIP2 = Pattern.compile("BZh[1-9]1AY&SY");
    private static final int PROBE_BYTES = 10;
    private static final int BUFFER_BYTES = 1 << 16;

    /** The memory limit, which is enough for {@code xz -9}. A file could otherwise demand gigabytes. */
    private static final int MOST_XZ_KIB = 66 << 10;

    private Compressed() {}

    /** Returns the decompressed stream, or a {@link BufferedInputStream} of the same bytes if they are not compressed. */
    public static InputStream unpacked(InputStream from) throws IOException {
        BufferedInputStream in = new BufferedInputStream(from, BUFFER_BYTES);
        in.mark(PROBE_BYTES);
        String begin = new String(in.readNBytes(PROBE_BYTES), StandardCharsets.ISO_8859_1);
        in.reset();
        if (begin.startsWith(GZIP)) {
            return new Decoded("gzip", () -> new GzipMembers(in));
        }
        if (ZSTD.matcher(begin).lookingAt()) {
            return new Decoded("zstd", () -> new ZstdInputStream(in));
        }
        if (begin.startsWith(XZ)) {
            return new Decoded("xz", () -> new XZInputStream(in, MOST_XZ_KIB));
        }
        return BZIP2.matcher(begin).matches()
                ? new Decoded("bzip2", () -> new BZip2CompressorInputStream(in, true))
                : in;
    }

    private interface Decoder {
        InputStream open() throws IOException;
    }

    /** Names the format in a decoder's errors, some of which have no message at all. */
    private static final class Decoded extends InputStream {
        private final String format;
        private final InputStream in;

        Decoded(String format, Decoder decoder) throws IOException {
            this.format = format;
            try {
                in = decoder.open();
            } catch (IOException e) {
                throw explained(e);
            }
        }

        @Override
        public int read() throws IOException {
            byte[] one = new byte[1];
            return readNBytes(one, 0, 1) < 1 ? -1 : one[0] & 0xff;
        }

        @Override
        public int read(byte[] bytes, int offset, int length) throws IOException {
            try {
                return in.read(bytes, offset, length);
            } catch (IOException e) {
                throw explained(e);
            }
        }

        private IOException explained(IOException e) {
            return new IOException(
                    e instanceof EOFException
                            ? "the " + format + " data is truncated"
                            : "the " + format + " data is truncated or corrupt (" + e.getMessage() + ")",
                    e);
        }

        @Override
        public void close() throws IOException {
            in.close();
        }
    }
}
