package dev.stardust.migration.worker;

import dev.stardust.hypervisor.platform.SerialLog;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.agrona.DirectBuffer;

/**
 * Writes the serial log of an incoming guest on the migration target. The file is complete before the guest resumes and
 * appends to it.
 */
final class TargetLog implements AutoCloseable {
    /** A little more than the largest serial log. */
    static final long MAX_BYTES = SerialLog.MAX_LIMIT + (4L << 20);

    private final FileChannel file;
    private final ByteBuffer piece = ByteBuffer.allocateDirect(StreamKind.MAX_LOG_BYTES);
    private long length;
    private volatile boolean unsynced = true;

    /** Opens or creates the file and truncates it, because any content is from a failed attempt. */
    TargetLog(Path path) throws IOException {
        file = FileChannel.open(path, StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        file.truncate(0);
    }

    /**
     * Appends bytes.
     *
     * @throws IllegalArgumentException if they are out of order or exceed the size limit
     */
    void append(long offset, DirectBuffer buffer, int at, int bytes) throws IOException {
        if (offset != length || bytes <= 0 || bytes > StreamKind.MAX_LOG_BYTES || bytes > MAX_BYTES - length) {
            throw new IllegalArgumentException("invalid piece of the serial log: " + bytes + " bytes at offset "
                    + offset + ", after " + length + " bytes received");
        }
        piece.clear();
        buffer.getBytes(at, piece, bytes);
        piece.flip();
        unsynced = true;
        while (piece.hasRemaining()) {
            length += file.write(piece, length);
        }
    }

    void reset() throws IOException {
        unsynced = true;
        file.truncate(0);
        length = 0;
    }

    /** Syncs earlier writes to stable storage. Thread-safe. */
    synchronized void sync() throws IOException {
        if (unsynced) {
            unsynced = false;
            file.force(true);
        }
    }

    @Override
    public void close() throws IOException {
        file.close();
    }
}
