package dev.stardust.cluster.security.keys;

import dev.stardust.cluster.registry.DurableFiles;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A host's copy of the cluster key. Nothing is cached, so a lost or restored file is noticed at the next use. */
final class KeyFile {
    private static final Logger LOG = LoggerFactory.getLogger(KeyFile.class);
    private static final int MAX_BYTES = 256;
    private static final Set<PosixFilePermission> OWNER_ONLY = PosixFilePermissions.fromString("rw-------");

    private final Path path;

    /** The id of a key that this process generated and that has never been in use, or null. */
    private String proposed;

    KeyFile(Path path) {
        this.path = path.toAbsolutePath();
    }

    /** Returns the key if the file is intact and the key has this id. */
    synchronized Optional<ClusterKey> read(String id) {
        if (id.equals(proposed)) {
            proposed = null;
        }
        return read().filter(key -> key.id().equals(id));
    }

    private Optional<ClusterKey> read() {
        try (InputStream in = Files.newInputStream(path)) {
            return ClusterKey.parse(in.readNBytes(MAX_BYTES));
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    /** Explains why {@link #read(String)} returned nothing. */
    synchronized String problem() {
        if (Files.notExists(path)) {
            return path + " is missing";
        }
        if (!Files.isReadable(path)) {
            return path + " is not readable by the node";
        }
        return path + (read().isPresent() ? " holds a different key" : " is damaged");
    }

    /** Returns the key to propose to a cluster without one. A key that a crash or a restore left behind is reused. */
    synchronized ClusterKey readOrGenerate() throws IOException {
        Optional<ClusterKey> existing = read();
        if (existing.isPresent()) {
            return existing.get();
        }
        ClusterKey key = ClusterKey.generate();
        write(key);
        proposed = key.id();
        return key;
    }

    /** Stores a key durably. The previous file is kept under another name, unless it is a proposal that lost. */
    synchronized void write(ClusterKey key) throws IOException {
        Path directory = Files.createDirectories(path.getParent());
        Path temporary = Files.createTempFile(directory, "key", ".tmp"); // Created with mode 0600.
        try {
            Files.write(temporary, key.encoded(), StandardOpenOption.WRITE, StandardOpenOption.SYNC);
            if (Files.exists(path)
                    && read().filter(old -> old.id().equals(proposed)).isEmpty()) {
                Path kept = path.resolveSibling(path.getFileName() + ".replaced-" + UUID.randomUUID());
                LOG.warn("{}: renaming it to {}", problem(), kept.getFileName());
                Files.move(path, kept);
            }
            Files.move(temporary, path, StandardCopyOption.ATOMIC_MOVE);
        } finally {
            Files.deleteIfExists(temporary);
        }
        DurableFiles.syncFolder(directory);
        DurableFiles.syncFolder(directory.getParent());
    }

    /** Removes the access of other users, which a file from a backup may allow. */
    synchronized void restrict() throws IOException {
        PosixFileAttributeView view = Files.getFileAttributeView(path, PosixFileAttributeView.class);
        if (view != null && !OWNER_ONLY.containsAll(view.readAttributes().permissions())) {
            view.setPermissions(OWNER_ONLY);
            LOG.warn("{} was accessible to other users: its mode is now 0600", path);
        }
    }
}
