package dev.stardust.vm.boot;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.Volume;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/** Reads byte ranges from a raw disk image, with bounds checks. */
final class RawDisk implements Closeable {
    /** Fills a buffer from an offset. */
    @FunctionalInterface
    private interface Reader {
        void read(ByteBuffer into, long at) throws IOException;
    }

    private final Reader reader;
    private final Closeable file;
    private final long sizeBytes;

    private RawDisk(Reader reader, Closeable file, long sizeBytes) {
        this.reader = reader;
        this.file = file;
        this.sizeBytes = sizeBytes;
    }

    static RawDisk open(Path path) throws IOException {
        FileChannel file = FileChannel.open(path, StandardOpenOption.READ);
        try {
            return new RawDisk((into, at) -> readFully(file, into, at), file, file.size());
        } catch (IOException e) {
            file.close();
            throw e;
        }
    }

    /** Reads a volume, which stays the caller's. */
    static RawDisk of(Volume volume) {
        try (NativeBuffer block = new NativeBuffer(DeltaVolume.BLOCK_BYTES)) {
            Reader reader = (into, at) -> {
                while (into.hasRemaining()) {
                    int count = Math.min(block.capacity(), into.remaining());
                    volume.read(at + into.position(), block.address(), count);
                    into.put(block.buffer().slice(0, count));
                }
            };
            return new RawDisk(reader, () -> {}, volume.sizeBytes());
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
        reader.read(bytes, at);
        return bytes.flip();
    }

    private static void readFully(FileChannel file, ByteBuffer into, long at) throws IOException {
        while (into.hasRemaining()) {
            if (file.read(into, at + into.position()) < 0) {
                throw new IOException("the disk image was truncated while it was being read");
            }
        }
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
