package dev.stardust.chunk.format;

import dev.stardust.chunk.store.file.BulkInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;

/**
 * Records the raw bytes of tar headers while the tar library reads them. The library returns pax values only as text,
 * but extended attributes can hold arbitrary bytes.
 */
final class HeaderTap extends BulkInputStream {
    private static final int BLOCK_BYTES = 512;
    private static final int SIZE_AT = 124;
    private static final int SIZE_DIGITS = 12;
    private static final int TYPE_AT = 156;
    private static final int PAX_OF_FILE = 'x';
    private static final int MAX_BYTES = 8 << 20;

    private final InputStream in;
    private final ByteArrayOutputStream kept = new ByteArrayOutputStream();

    /** Bytes that were read of the tar. */
    private long position;

    /** The offset of the first recorded byte, which is the start of a header. */
    private long keptFrom;

    private boolean keeping;

    HeaderTap(InputStream in) {
        this.in = in;
    }

    /** Discards the recorded bytes and starts recording at the next block boundary. */
    void begin() {
        kept.reset();
        keptFrom = (position + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
        keeping = true;
    }

    /**
     * Stops recording.
     *
     * @return the records of the per-file pax headers that were read; see {@link PaxRecords}
     */
    byte[] paxRecords() {
        keeping = false;
        byte[] all = kept.toByteArray();
        ByteArrayOutputStream records = new ByteArrayOutputStream();
        for (int at = 0; at + BLOCK_BYTES <= all.length; ) {
            int size = size(all, at);
            int begin = at + BLOCK_BYTES;
            if (size < 0 || size > all.length - begin) {
                break;
            }
            if (all[at + TYPE_AT] == PAX_OF_FILE) {
                records.write(all, begin, size);
            }
            at = begin + (size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
        }
        return records.toByteArray();
    }

    /** Returns the octal size in a header, or -1 if it is invalid or too large for an extension header. */
    private static int size(byte[] all, int header) {
        int size = 0;
        for (int i = header + SIZE_AT; i < header + SIZE_AT + SIZE_DIGITS && all[i] != 0 && all[i] != ' '; i++) {
            if (all[i] < '0' || all[i] > '7' || size > MAX_BYTES) {
                return -1;
            }
            size = 8 * size + all[i] - '0';
        }
        return size;
    }

    @Override
    public int read(byte[] bytes, int offset, int length) throws IOException {
        int n = in.read(bytes, offset, length);
        if (n > 0) {
            if (keeping) {
                int before = (int) Math.min(n, Math.max(0, keptFrom - position));
                keep(bytes, offset + before, n - before);
            }
            position += n;
        }
        return n;
    }

    @Override
    public long skip(long count) throws IOException {
        // Skip by reading, so that the position stays correct.
        return Math.max(0, read(new byte[(int) Math.min(Math.max(0, count), BLOCK_BYTES)]));
    }

    @Override
    public int available() throws IOException {
        return in.available();
    }

    @Override
    public void close() throws IOException {
        in.close();
    }

    private void keep(byte[] bytes, int offset, int length) throws IOException {
        if (kept.size() + length > MAX_BYTES) {
            throw new BadArchiveException("the tar headers of one file exceed the limit of " + MAX_BYTES + " bytes");
        }
        kept.write(bytes, offset, length);
    }
}
