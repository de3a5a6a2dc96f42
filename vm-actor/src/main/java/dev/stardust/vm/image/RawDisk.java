package dev.stardust.vm.image;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/** Reads byte ranges from a raw disk image, with bounds checks. */
final class RawDisk implements Closeable {
    private final FileChannel file;
    private final long sizeBytes;

    private RawDisk(FileChannel file, long sizeBytes) {
        this.file = file;
        this.sizeBytes = sizeBytes;
    }

    static RawDisk open(Path path) throws IOException {
        FileChannel file = FileChannel.open(path, StandardOpenOption.READ);
        try {
            return new RawDisk(file, file.size());
        } catch (IOException e) {
            file.close();
            throw e;
        }
    }

    long sizeBytes() {
        return sizeBytes;
    }

    /** Whether the range lies within the disk. */
    boolean has(long at, long length) {
        return at >= 0 && length >= 0 && at <= sizeBytes && length <= sizeBytes - at;
    }

    /** Reads a range of the disk into a little-endian buffer. */
    ByteBuffer read(long at, int length) throws IOException {
        if (!has(at, length)) {
            throw new IOException(
                    "cannot read " + length + " bytes at offset " + at + ": the disk has only " + sizeBytes + " bytes");
        }
        ByteBuffer bytes = ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN);
        while (bytes.hasRemaining()) {
            if (file.read(bytes, at + bytes.position()) < 0) {
                throw new IOException("the disk image was truncated while it was being read");
            }
        }
        return bytes.flip();
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
