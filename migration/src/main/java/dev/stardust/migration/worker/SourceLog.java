package dev.stardust.migration.worker;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Sends the new part of a migrating guest's serial log. After a log rotation, it sends the log again from the start.
 */
final class SourceLog implements AutoCloseable {
    private final Path path;
    private final ByteBuffer piece = ByteBuffer.allocateDirect(StreamKind.MAX_LOG_BYTES);
    private final UnsafeBuffer pieceView = new UnsafeBuffer(piece);

    /** Kept open, so that no other file can reuse its inode. */
    private FileChannel file;

    private Object key;
    private long position;

    SourceLog(Path path) {
        this.path = path;
    }

    void sendNew(LogSink out) throws IOException {
        follow(out);
        if (file == null) {
            return;
        }
        long end = file.size();
        while (position < end) {
            piece.clear().limit((int) Math.min(StreamKind.MAX_LOG_BYTES, end - position));
            int read = file.read(piece, position);
            if (read <= 0) {
                return;
            }
            out.log(position, pieceView, read);
            position += read;
        }
    }

    private void follow(LogSink out) throws IOException {
        try {
            Object now = Files.readAttributes(path, BasicFileAttributes.class).fileKey();
            if (file != null && now.equals(key)) {
                return;
            }
            FileChannel next = FileChannel.open(path, StandardOpenOption.READ);
            close();
            file = next;
            key = now;
        } catch (NoSuchFileException e) {
            return; // No log exists yet. Once it exists, it can only be replaced, never deleted.
        }
        if (position > 0) {
            out.logReset();
            position = 0;
        }
    }

    @Override
    public void close() throws IOException {
        if (file != null) {
            file.close();
        }
    }
}
