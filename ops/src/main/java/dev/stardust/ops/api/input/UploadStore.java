package dev.stardust.ops.api.input;

import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Uploads.State;
import dev.stardust.vm.platform.FileMark;
import dev.stardust.vm.platform.FileTree;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stores the files that clients upload to this node for import, each in its own directory. Parts arrive in order, so a
 * file's length is the offset at which its upload resumes. Thread safe.
 */
public final class UploadStore {
    private static final Logger LOG = LoggerFactory.getLogger(UploadStore.class);

    /** An unused upload is deleted after this time. */
    private static final Duration RETENTION = Duration.ofHours(24);

    /** A client that sends nothing for this long is assumed to have exited. */
    private static final Duration IDLE_TIMEOUT = Duration.ofSeconds(20);

    private static final int MAX_UPLOADS = 32;
    private static final int MAX_NAME = 100;
    private static final int ID_DIGITS = 32;
    private static final int MAX_ANSWER_BYTES = 1 << 20;

    /** Changes when the host is encrypted. */
    private final Supplier<Path> directory;

    private final Map<String, Reservation> images = new HashMap<>();

    /** The upload that has reserved an image name, and the time of its last activity. */
    private record Reservation(String upload, long atMs) {}

    public UploadStore(Supplier<Path> directory) {
        this.directory = directory;
        removeOldLater(); // Also covers the uploads of an earlier process.
    }

    private void removeOldLater() {
        Background.shared().after("upload-expiry", RETENTION.plusMinutes(1).toMillis(), () -> {
            try {
                removeOld(RETENTION);
            } catch (IOException e) {
                LOG.warn("cannot delete old uploads in {}: {}", directory.get(), e.toString());
            }
        });
    }

    /** Starts an upload, or resumes an earlier upload of the same file. */
    public synchronized State begin(Uploads.File file) throws IOException {
        if (file.dataBytes() < 0 || file.dataBytes() > Manifest.MAX_SIZE_BYTES) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot import a file of " + file.dataBytes() + " bytes: the size must be from 0 to "
                            + Sizes.format(Manifest.MAX_SIZE_BYTES));
        }
        Files.createDirectories(directory.get());
        removeOld(RETENTION);
        removeOldLater();
        String id = id(file);
        Path place = directory.get().resolve(id);
        if (file.image() != null) {
            reserveImageName(file.image(), id);
        }
        if (!Files.exists(place)) {
            if (directories().size() >= MAX_UPLOADS) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "this node already holds " + MAX_UPLOADS
                                + " uploads, which is the limit: try again when some have been imported");
            }
            Files.createDirectory(place);
        }
        Path target = place.resolve(name(file.file()));
        if (!Files.exists(target)) {
            Files.createFile(target);
        }
        long there = Files.size(target);
        requireSpace(Math.max(0, file.dataBytes() - there), file.file());
        return new State(id, there, target.toString());
    }

    /** Reserves the image name, so that a second upload for it fails now and not after the whole transfer. */
    private void reserveImageName(String image, String id) {
        long now = System.currentTimeMillis();
        Reservation use = images.get(image);
        if (use != null && !use.upload().equals(id) && now - use.atMs() < IDLE_TIMEOUT.toMillis()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "another upload for image " + image + " is in progress: choose another --name, or try again "
                            + IDLE_TIMEOUT.toSeconds() + " s after it has stopped");
        }
        images.values().removeIf(old -> now - old.atMs() >= IDLE_TIMEOUT.toMillis());
        images.put(image, new Reservation(id, now));
    }

    /** The id includes the host's boot id, because a host crash may leave holes in a partly uploaded file. */
    private static String id(Uploads.File file) throws IOException {
        String all = String.join("\0", FileMark.boot(), String.valueOf(file.path()), file.file(), file.mark());
        return Sha256.of(all).substring(0, ID_DIGITS);
    }

    private static String name(String file) {
        String name = file.replaceAll("[^A-Za-z0-9._+~-]", "_").replaceFirst("^\\.+", "");
        return name.isEmpty() ? "file" : name.substring(Math.max(0, name.length() - MAX_NAME));
    }

    /** Writes the next part. */
    public State put(String upload, long offset, byte[] data) throws IOException {
        Path target = find(upload);
        if (offset > Manifest.MAX_SIZE_BYTES - data.length) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the file is too large: a disk can have at most " + Sizes.format(Manifest.MAX_SIZE_BYTES));
        }
        requireSpace(data.length, target.getFileName().toString());
        try (FileChannel out = FileChannel.open(target, StandardOpenOption.WRITE)) {
            ByteBuffer bytes = ByteBuffer.wrap(data);
            while (bytes.hasRemaining()) {
                out.write(bytes, offset + bytes.position());
            }
        }
        recordActivity(upload);
        return new State(upload, offset + data.length, target.toString());
    }

    /** Reads from an offset, up to the size limit of a response. */
    public byte[] get(String upload, long offset) throws IOException {
        try (FileChannel in = FileChannel.open(find(upload), StandardOpenOption.READ)) {
            ByteBuffer part = ByteBuffer.allocate((int) Math.max(0, Math.min(in.size() - offset, MAX_ANSWER_BYTES)));
            while (part.hasRemaining() && in.read(part, offset + part.position()) >= 0) {
                // Read until the buffer is full or the file ends.
            }
            return part.array();
        }
    }

    private synchronized void recordActivity(String upload) {
        images.replaceAll((image, use) ->
                use.upload().equals(upload) ? new Reservation(upload, System.currentTimeMillis()) : use);
    }

    /** Completes an upload, and pads the file with zeros to its final size. */
    public State end(String upload, long sizeBytes) throws IOException {
        Path target = find(upload);
        try (FileChannel out = FileChannel.open(target, StandardOpenOption.WRITE)) {
            if (sizeBytes < out.size() || sizeBytes > Manifest.MAX_SIZE_BYTES) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot complete the upload with a size of " + sizeBytes + " bytes: the size must be from the "
                                + out.size() + " bytes already received to " + Sizes.format(Manifest.MAX_SIZE_BYTES));
            }
            if (sizeBytes > out.size()) {
                out.write(ByteBuffer.wrap(new byte[1]), sizeBytes - 1);
            }
        }
        return new State(upload, sizeBytes, target.toString());
    }

    private Path find(String upload) throws IOException {
        Path place = directory.get().resolve(checked(upload));
        try (Stream<Path> files = Files.isDirectory(place) ? Files.list(place) : Stream.empty()) {
            return files.findFirst()
                    .orElseThrow(() -> new ClusterException(
                            ErrorCode.NOT_FOUND,
                            "upload " + upload + " does not exist on this node: it may have been imported or deleted"));
        }
    }

    private static String checked(String upload) {
        if (!upload.matches("[0-9a-f]{32}")) {
            throw new ClusterException(ErrorCode.USAGE, "'" + upload + "' is not a valid upload id");
        }
        return upload;
    }

    /** Deletes an upload, if it exists. */
    public synchronized void remove(String upload) throws IOException {
        FileTree.delete(directory.get().resolve(checked(upload)));
        images.values().removeIf(use -> use.upload().equals(upload));
    }

    /** Deletes an imported file if it was an upload. */
    public void deleteIfUploaded(Path file) {
        try {
            if (file.startsWith(directory.get())) {
                remove(directory.get().relativize(file).getName(0).toString());
            }
        } catch (IOException e) {
            LOG.warn("cannot delete upload {} now; it will be deleted when it expires: {}", file, e.toString());
        }
    }

    /** Deletes the uploads that have not changed for the given time. */
    synchronized void removeOld(Duration age) throws IOException {
        for (Path place : directories()) {
            long newest = Files.getLastModifiedTime(place).toMillis();
            try (Stream<Path> files = Files.list(place)) {
                for (Path file : files.toList()) {
                    newest = Math.max(newest, Files.getLastModifiedTime(file).toMillis());
                }
            }
            if (System.currentTimeMillis() - newest >= age.toMillis()) {
                FileTree.delete(place);
            }
        }
    }

    private List<Path> directories() throws IOException {
        try (Stream<Path> all = Files.isDirectory(directory.get()) ? Files.list(directory.get()) : Stream.empty()) {
            return all.toList();
        }
    }

    private void requireSpace(long bytes, String file) {
        long missing = FreeSpaceReserve.missing(directory.get(), bytes);
        if (missing > 0) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "not enough space to upload " + file + ": the node's disk at " + directory.get() + " needs "
                            + Sizes.format(missing)
                            + " more. Free some space there, or choose another node with --node");
        }
    }

    /** Runs a call of this store. Its I/O errors are the node's fault, unlike those of {@link FileTask#done}. */
    public static <T> T unchecked(FileTask<T> call) {
        try {
            return call.run();
        } catch (IOException e) {
            throw new UncheckedIOException(Causes.text(e), e);
        }
    }
}
