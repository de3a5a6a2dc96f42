package dev.stardust.chunk.format;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;

/** Reads an image file by offset, and reports it as truncated when it refers to bytes beyond its end. */
final class ImageFile implements AutoCloseable {
    static final int SECTOR_BYTES = 512;
    static final String COPY_AGAIN = "Download or copy the file again.";

    private final Path path;
    private final FileChannel channel;
    private final long size;
    private long tableBytes;

    ImageFile(Path path) throws IOException {
        this.path = path;
        channel = FileChannel.open(path);
        size = channel.size();
    }

    long size() {
        return size;
    }

    /** Returns whether the range lies in the file. Negative values, which are overflows, do not. */
    boolean contains(long offset, long length) {
        return offset >= 0 && length >= 0 && length <= size && offset <= size - length;
    }

    /** Fails unless the range lies in the file; {@code part} names the range in the error. */
    void require(long offset, long length, String part) throws BadArchiveException {
        if (!contains(offset, length)) {
            throw offset < 0 || length < 0 || offset + length < 0
                    ? damaged(part + " has an invalid position")
                    : truncated(part + " ends at byte " + (offset + length));
        }
    }

    /** Reads a range that must lie in the file. Its tables may not add up to more than the file, which bounds the work. */
    ByteBuffer table(long offset, long length, ByteOrder order, String part) throws IOException {
        require(offset, length, part);
        tableBytes += length;
        if (length > 32 << 20 || tableBytes > size) {
            throw damaged(part + " is too large or overlaps other tables");
        }
        return read(offset, (int) length, order);
    }

    /** Reads a range; bytes beyond the end of the file are zero. */
    ByteBuffer read(long offset, int length, ByteOrder order) throws IOException {
        return (offset > size ? ByteBuffer.allocate(length) : ForeignDisk.at(channel, offset, length))
                .clear()
                .order(order);
    }

    boolean hasMagic(long offset, String magic) throws IOException {
        byte[] bytes = magic.getBytes(StandardCharsets.ISO_8859_1);
        return read(offset, bytes.length, ByteOrder.BIG_ENDIAN).equals(ByteBuffer.wrap(bytes));
    }

    BadArchiveException truncated(String evidence) {
        return new BadArchiveException(
                path + " is truncated (cut short): it has " + size + " bytes, but " + evidence + ". " + COPY_AGAIN);
    }

    BadArchiveException damaged(String evidence) {
        return new BadArchiveException(path + " is damaged: " + evidence + ". " + COPY_AGAIN);
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
