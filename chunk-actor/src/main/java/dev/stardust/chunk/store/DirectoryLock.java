package dev.stardust.chunk.store;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/**
 * An exclusive lock on a chunk store's directory. The kernel releases it when the process exits, even after a crash.
 */
final class DirectoryLock implements AutoCloseable {
    private final FileChannel channel;

    DirectoryLock(Path directory) throws IOException {
        channel = FileChannel.open(directory.resolve("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        if (!tryLock()) {
            channel.close();
            throw new IOException("the chunk store in " + directory
                    + " is in use by another process: stop that process, or use another data directory");
        }
    }

    private boolean tryLock() throws IOException {
        try {
            FileLock lock = channel.tryLock();
            return lock != null;
        } catch (OverlappingFileLockException e) {
            return false;
        }
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
