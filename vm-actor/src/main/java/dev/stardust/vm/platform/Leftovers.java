package dev.stardust.vm.platform;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.hypervisor.libc.OwnerOnly;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Deletes the unused files that a starting node finds, and never fails. Files that cannot be deleted move to {@code
 * leftovers/} in the data directory, so that no later VM adopts them. If they cannot be moved either, a link there
 * points to them.
 */
@RunsIn(NODE)
public record Leftovers(Path data) {
    private static final Logger LOG = LoggerFactory.getLogger(Leftovers.class);

    /** A way to delete a path. */
    @FunctionalInterface
    public interface Deletion {
        void delete(Path path) throws IOException;
    }

    public Path directory() {
        return data.resolve("leftovers");
    }

    public void delete(Path path) {
        delete(path, FileTree::delete);
    }

    public void delete(Path path, Deletion deletion) {
        try {
            deletion.delete(path);
        } catch (IOException | RuntimeException e) {
            LOG.warn("cannot delete the unused {}: {}. 'stardust doctor' lists such files", path, e.toString());
            setAside(path);
        }
    }

    private void setAside(Path path) {
        Path aside = directory().resolve(path.getFileName() + "-" + UUID.randomUUID());
        try {
            Files.createDirectories(directory(), OwnerOnly.directory());
            try {
                Files.move(path, aside, StandardCopyOption.ATOMIC_MOVE);
            } catch (IOException immovable) {
                if (Files.exists(path)) {
                    Files.createSymbolicLink(aside, path.toAbsolutePath());
                }
            }
        } catch (IOException e) {
            LOG.warn("cannot record the unused {}: {}", path, e.toString());
        }
    }

    /**
     * Tries again to delete the files that earlier starts have set aside. Call it before any other cleanup. Links are
     * dropped, because their path may be in use again; the cleanup that follows renews those that still apply.
     */
    public void retry() {
        for (Path path : entries()) {
            try {
                FileTree.delete(path);
            } catch (IOException e) {
                LOG.warn("cannot delete the unused {}: {}", path, e.toString());
            }
        }
    }

    /** Returns the paths that could not be deleted and still exist. */
    public List<Path> list() {
        return entries().stream().filter(Files::exists).map(Leftovers::target).toList();
    }

    private static Path target(Path entry) {
        try {
            return Files.isSymbolicLink(entry) ? Files.readSymbolicLink(entry) : entry;
        } catch (IOException e) {
            return entry;
        }
    }

    private List<Path> entries() {
        if (!Files.isDirectory(directory())) {
            return List.of();
        }
        try (Stream<Path> entries = Files.list(directory())) {
            return entries.sorted().toList();
        } catch (IOException e) {
            LOG.warn("cannot list {}: {}", directory(), e.toString());
            return List.of();
        }
    }
}
