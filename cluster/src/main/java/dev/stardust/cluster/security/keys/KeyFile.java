package dev.stardust.cluster.security.keys;

import dev.stardust.cluster.file.AtomicWrite;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A host's copy of the cluster key. Nothing is cached, so a lost or restored file is noticed at the next use. */
final class KeyFile {
    private static final Logger LOG = LoggerFactory.getLogger(KeyFile.class);
    private static final int MAX_BYTES = 512;
    private static final String WRAPPED_MAGIC = "stardust-wrapped-key-1";
    private static final Pattern WRAPPED = Pattern.compile(WRAPPED_MAGIC + " ([0-9a-f]{32}) (\\S+)\\s*");
    private static final Set<PosixFilePermission> OWNER_ONLY = PosixFilePermissions.fromString("rw-------");

    private final Path path;

    /** The id of a key that this process generated and that has never been in use, or null. */
    private String proposed;

    /** The master keys that may have wrapped the file. The first wraps new files. */
    private List<ClusterKey> masters = List.of();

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

    synchronized Optional<ClusterKey> read() {
        String text = text();
        Matcher wrapped = WRAPPED.matcher(text);
        if (!wrapped.matches()) {
            return ClusterKey.parse(text.getBytes(StandardCharsets.US_ASCII));
        }
        try {
            for (ClusterKey master : masters) {
                if (isWrappedBy(master)) {
                    return ClusterKey.parse(master.unwrap(wrapped.group(2), WRAPPED_MAGIC));
                }
            }
            return Optional.empty();
        } catch (IOException e) {
            return Optional.empty();
        }
    }

    private String text() {
        try (InputStream in = Files.newInputStream(path)) {
            return new String(in.readNBytes(MAX_BYTES), StandardCharsets.US_ASCII);
        } catch (IOException e) {
            return "";
        }
    }

    private boolean isWrappedBy(ClusterKey master) {
        return text().contains(" " + master.id() + ":");
    }

    /** Returns the id of the cluster key, if the file needs a master key that is not available. */
    synchronized Optional<String> lockedId() {
        Matcher wrapped = WRAPPED.matcher(text());
        return wrapped.matches() && masters.stream().noneMatch(this::isWrappedBy)
                ? Optional.of(wrapped.group(1))
                : Optional.empty();
    }

    synchronized Optional<String> masterId() {
        return masters.stream().findFirst().map(ClusterKey::id);
    }

    /** Changes the master keys, and wraps the file with the first. A plain file stays plain until {@link #protect}. */
    synchronized void useMasters(List<ClusterKey> next) throws IOException {
        eraseTemporaryFiles();
        Optional<ClusterKey> before = read();
        List<ClusterKey> previous = masters;
        masters = next;
        Optional<ClusterKey> key = before.or(this::read);
        if (key.isEmpty() || isWrappedBy(next.get(0)) || plainKey().isPresent()) {
            return;
        }
        try {
            rewrite(key.get());
        } finally {
            masters = isWrappedBy(next.get(0)) ? next : previous;
        }
    }

    /** Wraps a plain file, if there is a master key. Call it once the key has been saved as a recovery key. */
    synchronized void protect() throws IOException {
        Optional<ClusterKey> plain = plainKey();
        if (plain.isPresent() && !masters.isEmpty()) {
            rewrite(plain.get());
        }
    }

    private Optional<ClusterKey> plainKey() {
        return ClusterKey.parse(text().getBytes(StandardCharsets.US_ASCII));
    }

    private void rewrite(ClusterKey key) throws IOException {
        try (FileChannel old = openToErase(path)) {
            store(key, false);
            erase(old);
        }
    }

    /** Removes the copies that a crash during {@link #store} has left. */
    private void eraseTemporaryFiles() throws IOException {
        if (Files.isDirectory(path.getParent())) {
            try (DirectoryStream<Path> files = Files.newDirectoryStream(path.getParent(), "key[0-9]*.tmp")) {
                for (Path file : files) {
                    try (FileChannel old = openToErase(file)) {
                        erase(old);
                    }
                    Files.delete(file);
                }
            }
        }
    }

    /** Returns null if the file must not be overwritten. */
    private static FileChannel openToErase(Path file) throws IOException {
        return Files.isWritable(file) && isOnlyName(file) ? FileChannel.open(file, StandardOpenOption.WRITE) : null;
    }

    /** A freed block would otherwise keep the key in plain text, or under a retired master key. */
    private static void erase(FileChannel file) throws IOException {
        if (file != null) {
            file.write(ByteBuffer.allocate(MAX_BYTES));
            file.force(false);
        }
    }

    /** Another link to the file may be the user's backup. */
    private static boolean isOnlyName(Path path) throws IOException {
        return !Files.isSymbolicLink(path)
                && path.getFileSystem().supportedFileAttributeViews().contains("unix")
                && Files.getAttribute(path, "unix:nlink").equals(1);
    }

    private byte[] content(ClusterKey key) {
        return masters.isEmpty()
                ? key.encoded()
                : (WRAPPED_MAGIC + " " + key.id() + " " + masters.get(0).wrap(key.encoded(), WRAPPED_MAGIC) + "\n")
                        .getBytes(StandardCharsets.US_ASCII);
    }

    /** Explains why {@link #read(String)} returned nothing. */
    synchronized String problem() {
        if (Files.notExists(path)) {
            return path + " is missing";
        }
        if (!Files.isReadable(path)) {
            return path + " is not readable by the node";
        }
        if (lockedId().isPresent()) {
            return path + " is encrypted with " + (masters.isEmpty() ? "a" : "another") + " master key";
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
        store(
                key,
                Files.exists(path)
                        && read().filter(old -> old.id().equals(proposed)).isEmpty());
    }

    private void store(ClusterKey key, boolean keepsPrevious) throws IOException {
        Path directory = Files.createDirectories(path.getParent());
        AtomicWrite.to(path)
                .viaPrivateFile("key", ".tmp")
                .durable()
                .beforeRename(temporary -> {
                    if (keepsPrevious) {
                        setAside();
                    }
                })
                .write(content(key));
        AtomicWrite.syncDirectory(directory.getParent());
    }

    private void setAside() throws IOException {
        Path kept = path.resolveSibling(path.getFileName() + ".replaced-" + UUID.randomUUID());
        LOG.warn("{}: renaming it to {}", problem(), kept.getFileName());
        Files.move(path, kept);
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
