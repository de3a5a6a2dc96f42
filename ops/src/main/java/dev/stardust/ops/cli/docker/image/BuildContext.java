package dev.stardust.ops.cli.docker.image;

import dev.stardust.chunk.format.ArchiveImage;
import dev.stardust.chunk.format.CheckedTar;
import dev.stardust.chunk.format.Compressed;
import dev.stardust.chunk.store.FreeSpaceReserve;
import dev.stardust.ops.cli.docker.http.DockerException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermission;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;

/** Unpacks the untrusted tar of a build context. No entry can reach a path outside the context's directory. */
final class BuildContext {
    private static final int MAX_ENTRIES = 1_000_000;
    private static final int MAX_DOCKERFILE_BYTES = 1 << 20;
    private static final int BUFFER_BYTES = 64 << 10;
    private static final int OWNER_READS = 0400;
    private static final int OWNER_ALL = 0700;

    private final Path root;
    private final FreeSpaceReserve reserve;
    private final byte[] buffer = new byte[BUFFER_BYTES];

    /** Symbolic links are created last, so that no other entry is written through one. */
    private final Map<Path, Path> links = new LinkedHashMap<>();

    private long bytes;

    private BuildContext(Path root) {
        this.root = root;
        reserve = new FreeSpaceReserve(root);
    }

    /** Unpacks a tar, which may be compressed, into a new directory. Reads the stream to its end. */
    static BuildContext unpack(InputStream in, Path directory) throws IOException {
        BuildContext context = new BuildContext(Files.createDirectory(directory).toRealPath());
        try {
            CheckedTar tar = new CheckedTar(Compressed.unpacked(in), StandardCharsets.UTF_8);
            int entries = 0;
            for (TarArchiveEntry entry = tar.getNextEntry(); entry != null; entry = tar.getNextEntry()) {
                if (++entries > MAX_ENTRIES) {
                    throw tooLarge();
                }
                context.add(entry, tar);
            }
            tar.verifyRest();
            in.transferTo(OutputStream.nullOutputStream());
            for (Map.Entry<Path, Path> link : context.links.entrySet()) {
                Files.createSymbolicLink(link.getKey(), link.getValue());
            }
        } catch (IOException | IllegalArgumentException e) {
            throw DockerException.invalid(
                    "cannot unpack the build context: " + e.toString().replace(context.root + "/", "")
                            + ". Send a complete tar archive in which each path is a file, a directory or a link");
        }
        return context;
    }

    Path root() {
        return root;
    }

    private void add(TarArchiveEntry entry, InputStream content) throws IOException {
        Path path = resolve(entry.getName());
        if (entry.isDirectory()) {
            Files.createDirectories(path);
            setMode(path, entry.getMode() | OWNER_ALL);
            return;
        }
        if (path.equals(root) || entry.isCharacterDevice() || entry.isBlockDevice() || entry.isFIFO()) {
            throw DockerException.invalid(
                    "the build context has the special file " + entry.getName() + ": add it to .dockerignore");
        }
        // A link can then never be the parent of another entry, because a directory has its name.
        Files.createDirectories(path.getParent());
        links.remove(path);
        Files.deleteIfExists(path);
        if (entry.isSymbolicLink()) {
            links.put(path, Path.of(entry.getLinkName()));
        } else if (entry.isLink()) {
            Files.createLink(path, resolve(entry.getLinkName()));
        } else {
            write(content, path);
            setMode(path, entry.getMode() | OWNER_READS);
            Files.setLastModifiedTime(path, entry.getLastModifiedTime());
        }
    }

    private void write(InputStream content, Path file) throws IOException {
        try (OutputStream out = Files.newOutputStream(file, StandardOpenOption.CREATE_NEW)) {
            for (int n = content.read(buffer); n >= 0; n = content.read(buffer)) {
                bytes += n;
                if (bytes > ArchiveImage.MAX_BYTES) {
                    throw tooLarge();
                }
                out.write(buffer, 0, n);
                reserve.recordWrite(n);
            }
        }
    }

    private static DockerException tooLarge() {
        return DockerException.invalid("the build context has more than " + MAX_ENTRIES + " files or "
                + (ArchiveImage.MAX_BYTES >> 30) + " GiB: exclude files in .dockerignore");
    }

    /** Omits the set-id bits, which would give away the rights of the gateway's user. */
    private static void setMode(Path path, int mode) throws IOException {
        Set<PosixFilePermission> permissions = EnumSet.noneOf(PosixFilePermission.class);
        int bit = OWNER_READS;
        for (PosixFilePermission permission : PosixFilePermission.values()) {
            if ((mode & bit) != 0) {
                permissions.add(permission);
            }
            bit >>= 1;
        }
        Files.setPosixFilePermissions(path, permissions);
    }

    private Path resolve(String name) {
        Path path = root.resolve(name.replaceFirst("^/+", "")).normalize();
        if (!path.startsWith(root)) {
            throw DockerException.invalid(
                    "the path " + name + " is outside the build context: use a path without '..'");
        }
        return path;
    }

    /** Returns the text of the Dockerfile with this name, which is empty for the default. */
    String dockerfile(String name) throws IOException {
        Path file = Stream.of(name.isEmpty() ? "Dockerfile" : name, name.isEmpty() ? "dockerfile" : name)
                .map(this::resolve)
                .filter(Files::isRegularFile)
                .findFirst()
                .orElse(null);
        if (file == null || !file.toRealPath().startsWith(root)) {
            throw DockerException.invalid("Cannot locate specified Dockerfile: "
                    + (name.isEmpty() ? "Dockerfile" : name) + ". It must be a file in the build context");
        }
        if (Files.size(file) > MAX_DOCKERFILE_BYTES) {
            throw DockerException.invalid("the Dockerfile exceeds 1 MiB: move its data to other files");
        }
        return new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
    }

    /** Returns the file of exclusions for the builder, which would otherwise follow a link or prefer .containerignore. */
    String ignoreFile() {
        Path file = root.resolve(".dockerignore");
        return Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS) ? file.toString() : "/dev/null";
    }
}
