package dev.stardust.ops.setup.host;

import dev.stardust.cluster.file.AtomicWrite;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A node's private directory in {@code /dev/shm}, which holds the plain files of an encrypted host. Unlike the {@link SharedMemoryDirectory}, it keeps its content while workers run, and each worker can reach only parts of it.
 */
public final class RamDirectory implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RamDirectory.class);
    private static final String PREFIX = "stardust-ram-";

    /** Names the data directory. The name differs from the shared folder's, whose cleanup must skip this directory. */
    private static final String OWNER = "data-directory";

    /** Names the mount namespace in which the path of the data directory is valid. */
    private static final String NAMESPACE = "mount-namespace";

    private final Path data;

    public RamDirectory(Path data) {
        this.data = data;
    }

    /** Creates the directory in an in-memory file system, unless an earlier node process has left it. */
    public void create(Path memory) throws IOException {
        removeOrphans(memory);
        if (!exists()) {
            Path directory = Files.createTempDirectory(memory, PREFIX);
            Files.deleteIfExists(DataLayout.ram(data));
            Files.createSymbolicLink(DataLayout.ram(data), directory);
            Files.writeString(directory.resolve(NAMESPACE), mountNamespace());
            AtomicWrite.to(directory.resolve(OWNER)).durable().write(data.toString());
        }
    }

    /** After a reboot, another user could have taken the name. A copied data directory has the link too. */
    private boolean exists() throws IOException {
        Path link = DataLayout.ram(data);
        return Files.isSymbolicLink(link)
                && Files.exists(link.resolve(OWNER))
                && isOwn(Files.readSymbolicLink(link))
                && isData(Path.of(Files.readString(link.resolve(OWNER))));
    }

    private boolean isData(Path owner) throws IOException {
        return Files.exists(owner) && Files.isSameFile(owner, data);
    }

    private static String mountNamespace() throws IOException {
        return Files.readSymbolicLink(Path.of("/proc/self/ns/mnt")).toString();
    }

    static boolean isOwn(Path directory) throws IOException {
        return Files.getOwner(directory, LinkOption.NOFOLLOW_LINKS).equals(Files.getOwner(Path.of("/proc/self")));
    }

    private static void removeOrphans(Path memory) throws IOException {
        try (DirectoryStream<Path> directories = Files.newDirectoryStream(memory, PREFIX + "*")) {
            for (Path directory : directories) {
                try {
                    if (isOwn(directory) && isOrphan(directory)) {
                        FileTree.delete(directory);
                    }
                } catch (IOException | UncheckedIOException e) {
                    LOG.debug("skipping the cleanup of {}: {}", directory, e.toString());
                }
            }
        }
    }

    private static boolean isOrphan(Path directory) throws IOException {
        if (!Files.readString(directory.resolve(NAMESPACE)).equals(mountNamespace())) {
            return false;
        }
        Path link = DataLayout.ram(Path.of(Files.readString(directory.resolve(OWNER))));
        return !Files.isSymbolicLink(link) || !Files.readSymbolicLink(link).equals(directory);
    }

    void remove() throws IOException {
        if (exists()) {
            FileTree.delete(Files.readSymbolicLink(DataLayout.ram(data)));
            // An encrypted host keeps the dangling link, so that nothing creates a directory on disk in its place.
            if (!DataLayout.isEncrypted(data)) {
                Files.delete(DataLayout.ram(data));
            }
        }
    }

    /** Removes the directory, unless workers still run. */
    @Override
    public void close() throws IOException {
        String[] workers = DataLayout.workers(data).toFile().list();
        if (workers == null || workers.length == 0) {
            remove();
        }
    }
}
