package dev.stardust.chunk.manifest;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.LongBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * A temporary file for metadata that is too large for the heap. It has no name, and its space is freed when this object
 * is collected or the process exits. Thread safe.
 */
public final class ScratchFile {
    private static volatile Path directory = Path.of(System.getProperty("java.io.tmpdir"));

    /** Not a channel, which the interruption of one reader would close for all. */
    private final RandomAccessFile file;

    private long length;

    ScratchFile() throws IOException {
        Path path = Files.createTempFile(directory, ".scratch-", "");
        try {
            file = new RandomAccessFile(path.toFile(), "rw");
        } finally {
            if (!path.toFile().delete()) {
                path.toFile().deleteOnExit(); // Windows cannot delete an open file.
            }
        }
    }

    /** Sets the directory for this process's files. The default may be in memory. */
    public static void createIn(Path onDisk) {
        directory = onDisk;
    }

    /** Moves numbers off the heap. */
    public static LongBuffer map(long[] values) throws IOException {
        try (RandomAccessFile file = new ScratchFile().file) {
            ByteBuffer bytes = ByteBuffer.allocate(values.length * Long.BYTES);
            bytes.asLongBuffer().put(values);
            file.write(bytes.array());
            return file.getChannel()
                    .map(FileChannel.MapMode.READ_ONLY, 0, bytes.capacity())
                    .asLongBuffer();
        }
    }

    /** Appends bytes, and returns their position. */
    synchronized long append(byte[] bytes) throws IOException {
        file.seek(length);
        file.write(bytes);
        length += bytes.length;
        return length - bytes.length;
    }

    synchronized byte[] read(long position, int count) throws IOException {
        byte[] bytes = new byte[count];
        file.seek(position);
        file.readFully(bytes);
        return bytes;
    }
}
