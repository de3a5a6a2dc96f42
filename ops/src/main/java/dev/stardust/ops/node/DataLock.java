package dev.stardust.ops.node;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.setup.launch.DataDirectory;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/**
 * A file lock that allows only one node process per data directory. The kernel releases the lock when the process
 * exits, even after a crash.
 */
final class DataLock implements AutoCloseable {
    private final FileChannel channel;

    private DataLock(FileChannel channel) {
        this.channel = channel;
    }

    /** Creates the data directory if necessary, locks it, and closes it to other users. */
    static DataLock take(Path data) throws IOException {
        FileChannel channel;
        try {
            DataDirectory.create(data);
            channel = FileChannel.open(DataLayout.lock(data), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
        } catch (AccessDeniedException e) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "no permission to write to the data directory " + data
                            + ": choose another with --data, or run 'sudo chown " + System.getProperty("user.name")
                            + " " + data + "'");
        }
        FileLock lock;
        try {
            lock = channel.tryLock();
        } catch (OverlappingFileLockException e) {
            lock = null;
        }
        if (lock == null) {
            channel.close();
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "another node is using the data directory " + data
                            + ": stop it ('stardust node inspect' shows its pid), or choose another directory with --data");
        }
        try {
            DataDirectory.restrict(data);
        } catch (IOException | RuntimeException e) {
            channel.close();
            throw e;
        }
        return new DataLock(channel);
    }

    @Override
    public void close() throws IOException {
        channel.close();
    }
}
