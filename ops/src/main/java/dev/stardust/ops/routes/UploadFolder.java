package dev.stardust.ops.routes;

import dev.stardust.chunk.file.Room;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.cli.Units;
import dev.stardust.ops.resource.FileMark;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Uploads.State;
import dev.stardust.vm.worker.FileTree;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Files that are brought to this node to be imported, each in a folder of its own. They come in order, so that a file's length tells how
 * far it is. Thread safe.
 */
final class UploadFolder {
    private static final Logger LOG = LoggerFactory.getLogger(UploadFolder.class);

    /** What nobody came back for is removed then. */
    private static final Duration KEPT = Duration.ofHours(24);

    /** A command that is there sends something within that time, or has ended. */
    private static final Duration ALIVE = Duration.ofSeconds(20);

    private static final int MAX_UPLOADS = 32;
    private static final int MAX_NAME = 100;
    private static final int ID_DIGITS = 32;
    private static final int MAX_ANSWER_BYTES = 1 << 20;

    private final Path folder;
    private final Map<String, Use> images = new HashMap<>();

    /** Who brings the file of an image, and since when nothing was heard of it. */
    private record Use(String upload, long atMs) {}

    UploadFolder(Path folder) {
        this.folder = folder;
        removeOldLater(); // Of an earlier process, too.
    }

    private void removeOldLater() {
        CompletableFuture.delayedExecutor(KEPT.toMinutes() + 1, TimeUnit.MINUTES)
                .execute(() -> {
                    try {
                        removeOld(KEPT);
                    } catch (IOException e) {
                        LOG.warn("cannot remove what is left of uploads in {}: {}", folder, e.toString());
                    }
                });
    }

    /** Begins one, or goes on with what is there of the same file. */
    synchronized State begin(Uploads.File file) throws IOException {
        if (file.dataBytes() < 0 || file.dataBytes() > Manifest.MAX_SIZE_BYTES) {
            throw new ClusterException(ErrorCode.USAGE, "a file of " + file.dataBytes() + " bytes cannot be imported");
        }
        Files.createDirectories(folder);
        removeOld(KEPT);
        removeOldLater();
        String id = id(file);
        Path place = folder.resolve(id);
        if (file.image() != null) {
            hold(file.image(), id);
        }
        if (!Files.exists(place)) {
            if (places().size() >= MAX_UPLOADS) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "this node has " + MAX_UPLOADS + " uploads: try again when some are imported");
            }
            Files.createDirectory(place);
        }
        Path target = place.resolve(name(file.file()));
        if (!Files.exists(target)) {
            Files.createFile(target);
        }
        long there = Files.size(target);
        requireRoom(Math.max(0, file.dataBytes() - there), file.file());
        return new State(id, there, target.toString());
    }

    /** Two commands for one name would only find out at their end that one was for nothing. */
    private void hold(String image, String id) {
        long now = System.currentTimeMillis();
        Use use = images.get(image);
        if (use != null && !use.upload().equals(id) && now - use.atMs() < ALIVE.toMillis()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "another file is being brought here for an image " + image + ": take another --name, or try again "
                            + ALIVE.toSeconds() + " s after that has ended");
        }
        images.values().removeIf(old -> now - old.atMs() >= ALIVE.toMillis());
        images.put(image, new Use(id, now));
    }

    /** The same file of the same start of this host: what a crash of the host left may have holes that were none. */
    private static String id(Uploads.File file) throws IOException {
        String all = String.join("\0", FileMark.boot(), String.valueOf(file.path()), file.file(), file.mark());
        return Sha256.of(all).substring(0, ID_DIGITS);
    }

    private static String name(String file) {
        String name = file.replaceAll("[^A-Za-z0-9._+~-]", "_").replaceFirst("^\\.+", "");
        return name.isEmpty() ? "file" : name.substring(Math.max(0, name.length() - MAX_NAME));
    }

    /** Takes the next part. */
    State put(String upload, long offset, byte[] data) throws IOException {
        Path target = find(upload);
        if (offset > Manifest.MAX_SIZE_BYTES - data.length) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "a disk has at most " + Units.bytes(Manifest.MAX_SIZE_BYTES) + ": this is more");
        }
        requireRoom(data.length, target.getFileName().toString());
        try (FileChannel out = FileChannel.open(target, StandardOpenOption.WRITE)) {
            ByteBuffer bytes = ByteBuffer.wrap(data);
            while (bytes.hasRemaining()) {
                out.write(bytes, offset + bytes.position());
            }
        }
        heardOf(upload);
        return new State(upload, offset + data.length, target.toString());
    }

    /** What begins there, as much as an answer has. */
    byte[] get(String upload, long offset) throws IOException {
        try (FileChannel in = FileChannel.open(find(upload), StandardOpenOption.READ)) {
            ByteBuffer part = ByteBuffer.allocate((int) Math.max(0, Math.min(in.size() - offset, MAX_ANSWER_BYTES)));
            while (part.hasRemaining() && in.read(part, offset + part.position()) >= 0) {
                // On to the end.
            }
            return part.array();
        }
    }

    private synchronized void heardOf(String upload) {
        images.replaceAll(
                (image, use) -> use.upload().equals(upload) ? new Use(upload, System.currentTimeMillis()) : use);
    }

    /** It has that size: what is missing at its end is zero. */
    State end(String upload, long sizeBytes) throws IOException {
        Path target = find(upload);
        try (FileChannel out = FileChannel.open(target, StandardOpenOption.WRITE)) {
            if (sizeBytes < out.size() || sizeBytes > Manifest.MAX_SIZE_BYTES) {
                throw new ClusterException(
                        ErrorCode.CONFLICT, "a file of " + sizeBytes + " bytes of which " + out.size() + " are here");
            }
            if (sizeBytes > out.size()) {
                out.write(ByteBuffer.wrap(new byte[1]), sizeBytes - 1);
            }
        }
        return new State(upload, sizeBytes, target.toString());
    }

    private Path find(String upload) throws IOException {
        Path place = folder.resolve(checked(upload));
        try (Stream<Path> files = Files.isDirectory(place) ? Files.list(place) : Stream.empty()) {
            return files.findFirst()
                    .orElseThrow(() -> new ClusterException(
                            ErrorCode.NOT_FOUND,
                            "no upload " + upload + " is under way here: it was imported or given up meanwhile"));
        }
    }

    private static String checked(String upload) {
        if (!upload.matches("[0-9a-f]{32}")) {
            throw new ClusterException(ErrorCode.USAGE, "'" + upload + "' is the id of no upload");
        }
        return upload;
    }

    /** Forgets one, whether it is there or not. */
    synchronized void remove(String upload) throws IOException {
        FileTree.delete(folder.resolve(checked(upload)));
        images.values().removeIf(use -> use.upload().equals(upload));
    }

    /** A file has been imported: it goes if it was brought here. */
    void forget(Path file) {
        try {
            if (file.startsWith(folder)) {
                remove(folder.relativize(file).getName(0).toString());
            }
        } catch (IOException e) {
            LOG.warn("{} is left until it is old: {}", file, e.toString());
        }
    }

    /** Removes what has not changed for so long. */
    synchronized void removeOld(Duration age) throws IOException {
        for (Path place : places()) {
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

    private List<Path> places() throws IOException {
        try (Stream<Path> all = Files.isDirectory(folder) ? Files.list(folder) : Stream.empty()) {
            return all.toList();
        }
    }

    private void requireRoom(long bytes, String file) {
        long missing = Room.missing(folder, bytes);
        if (missing > 0) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "no room for " + file + " on the node's host: " + Units.bytes(missing)
                            + " are missing on the disk of " + folder
                            + "; free some space there, or name another node with --node");
        }
    }
}
