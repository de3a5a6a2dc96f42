package dev.stardust.ops.setup.host;

import dev.stardust.chunk.tier.memory.MappedChunks;
import dev.stardust.chunk.tier.memory.MemoryTier;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A node's directory in shared memory, {@code /dev/shm/stardust-RANDOM}, which caches disks that several VMs read. Its
 * file {@code owner} names the node's data directory, and the link {@code shared} in the data directory points back to
 * it.
 */
public final class SharedMemoryDirectory implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SharedMemoryDirectory.class);
    private static final String PREFIX = "stardust-";
    private static final String OWNER = "owner";

    private final Path link;
    private final Path directory;

    private SharedMemoryDirectory(Path link, Path directory) {
        this.link = link;
        this.directory = directory;
    }

    /**
     * Creates an empty directory, and removes those whose data directories no longer link to them. An existing
     * directory is emptied, not recreated: running workers may read in it, but not in a directory that is created
     * later.
     *
     * @param memory an in-memory filesystem
     */
    public static SharedMemoryDirectory create(Path data, Path memory) throws IOException {
        removeOrphans(memory);
        Path link = DataLayout.sharedMemory(data);
        Optional<Path> existing = linked(data);
        if (existing.isPresent()) {
            empty(existing.get());
            return new SharedMemoryDirectory(link, existing.get());
        }
        // The order matters: a directory without an owner file is being created, and one without a link is orphaned.
        Files.deleteIfExists(link);
        Path directory = Files.createTempDirectory(memory, PREFIX);
        Files.createSymbolicLink(link, directory);
        Files.writeString(directory.resolve(OWNER), data.toString());
        return new SharedMemoryDirectory(link, directory);
    }

    private static void empty(Path directory) throws IOException {
        MemoryTier.discard(directory);
        try (DirectoryStream<Path> left = Files.newDirectoryStream(directory)) {
            for (Path file : left) {
                // Running guests keep their mapped chunks, and later guests must share the same files.
                if (!file.endsWith(OWNER) && !file.endsWith(MappedChunks.DIRECTORY)) {
                    FileTree.delete(file);
                }
            }
        }
    }

    /** Removes the directories in shared memory that a killed node left behind. */
    public static void removeLeft(Path data) throws IOException {
        new RamDirectory(data).remove();
        Optional<Path> left = linked(data);
        if (left.isPresent()) {
            new SharedMemoryDirectory(DataLayout.sharedMemory(data), left.get()).remove();
        }
    }

    /** After a reboot, another user could have taken the name. A copied data directory has the link too. */
    private static Optional<Path> linked(Path data) throws IOException {
        Path link = DataLayout.sharedMemory(data);
        if (!Files.isSymbolicLink(link) || !Files.exists(link.resolve(OWNER))) {
            return Optional.empty();
        }
        Path directory = Files.readSymbolicLink(link);
        if (!directory.getFileName().toString().startsWith(PREFIX) || !RamDirectory.isOwn(directory)) {
            return Optional.empty();
        }
        Path owner = Path.of(Files.readString(directory.resolve(OWNER)));
        return Files.exists(owner) && Files.isSameFile(owner, data) ? Optional.of(directory) : Optional.empty();
    }

    public Path path() {
        return directory;
    }

    private static void removeOrphans(Path memory) throws IOException {
        try (DirectoryStream<Path> folders = Files.newDirectoryStream(memory, PREFIX + "*")) {
            for (Path directory : folders) {
                try {
                    if (!RamDirectory.isOwn(directory)) {
                        continue;
                    }
                    Path link = DataLayout.sharedMemory(Path.of(Files.readString(directory.resolve(OWNER))));
                    if (!Files.isSymbolicLink(link)
                            || !Files.readSymbolicLink(link).equals(directory)) {
                        FileTree.delete(directory);
                    }
                } catch (IOException e) {
                    LOG.debug("skipping the cleanup of {}: {}", directory, e.toString());
                }
            }
        }
    }

    /**
     * Removes the directory, or only its contents while workers still run. Mapped files stay until their readers exit.
     */
    @Override
    public void close() throws IOException {
        Path workers = link.resolveSibling("workers");
        if (Files.isDirectory(workers)) {
            try (DirectoryStream<Path> left = Files.newDirectoryStream(workers)) {
                if (left.iterator().hasNext()) {
                    empty(directory);
                    return;
                }
            }
        }
        remove();
    }

    private void remove() throws IOException {
        Files.deleteIfExists(link);
        FileTree.delete(directory);
    }
}
