package dev.stardust.ops.member;

import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.worker.FileTree;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.zip.CRC32C;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A node's folder in memory: {@code /dev/shm/stardust-HASH}, with the file {@code owner} that names the node's data folder,
 * in which the link {@code shared} leads to it.
 */
public final class SharedFolder implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SharedFolder.class);
    private static final String PREFIX = "stardust-";
    private static final String OWNER = "owner";

    private final Path link;
    private final Path folder;

    private SharedFolder(Path link, Path folder) {
        this.link = link;
        this.folder = folder;
    }

    /**
     * Makes an empty one, and removes those whose owners are gone. One that is there is emptied: workers of the same data
     * folder may read in it, but in no other that is made later.
     *
     * @param memory a file system in memory
     */
    static SharedFolder make(Path data, Path memory) throws IOException {
        removeForsaken(memory);
        Path link = DataLayout.sharedMemory(data);
        Path folder = memory.resolve(PREFIX + hash(data));
        // In this order: one without an owner is being made, one whose owner has no link to it is forsaken.
        Files.deleteIfExists(link);
        Files.createSymbolicLink(link, folder);
        if (Files.exists(folder.resolve(OWNER))) {
            empty(folder);
        } else {
            FileTree.delete(folder);
            Files.createDirectory(folder, OwnerOnly.folder());
        }
        Files.writeString(folder.resolve(OWNER), data.toString());
        return new SharedFolder(link, folder);
    }

    private static void empty(Path folder) throws IOException {
        try (DirectoryStream<Path> left = Files.newDirectoryStream(folder)) {
            for (Path file : left) {
                if (!file.endsWith(OWNER)) {
                    FileTree.delete(file);
                }
            }
        }
    }

    /** Removes that of a node that was killed, if it left one. */
    public static void removeLeft(Path data) throws IOException {
        Path link = DataLayout.sharedMemory(data);
        if (!Files.isSymbolicLink(link)) {
            return;
        }
        Path folder = Files.readSymbolicLink(link);
        if (folder.getFileName().toString().startsWith(PREFIX) && Files.exists(folder.resolve(OWNER))) {
            new SharedFolder(link, folder).remove();
        }
    }

    Path path() {
        return folder;
    }

    private static String hash(Path data) {
        CRC32C crc = new CRC32C();
        crc.update(data.toString().getBytes(StandardCharsets.UTF_8));
        return HexFormat.of().toHexDigits((int) crc.getValue());
    }

    private static void removeForsaken(Path memory) throws IOException {
        try (DirectoryStream<Path> folders = Files.newDirectoryStream(memory, PREFIX + "*")) {
            for (Path folder : folders) {
                try {
                    Path link = DataLayout.sharedMemory(Path.of(Files.readString(folder.resolve(OWNER))));
                    if (!Files.isSymbolicLink(link)
                            || !Files.readSymbolicLink(link).equals(folder)) {
                        FileTree.delete(folder);
                    }
                } catch (IOException e) {
                    LOG.debug("{} is left alone: {}", folder, e.toString());
                }
            }
        }
    }

    /** Removes it, or only what is in it while workers live on; what is mapped stays until its readers end. */
    @Override
    public void close() throws IOException {
        Path workers = link.resolveSibling("workers");
        if (Files.isDirectory(workers)) {
            try (DirectoryStream<Path> left = Files.newDirectoryStream(workers)) {
                if (left.iterator().hasNext()) {
                    empty(folder);
                    return;
                }
            }
        }
        remove();
    }

    private void remove() throws IOException {
        Files.deleteIfExists(link);
        FileTree.delete(folder);
    }
}
