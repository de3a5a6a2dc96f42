package dev.stardust.ops.cli.docker.container;

import dev.stardust.chunk.format.CheckedTar;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.hypervisor.libc.OwnerOnly;
import dev.stardust.ops.cli.docker.http.Json;
import dev.stardust.ops.cli.docker.state.Scope;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestOutputStream;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.apache.commons.compress.archivers.tar.TarArchiveEntry;
import org.apache.commons.compress.archivers.tar.TarArchiveInputStream;
import org.apache.commons.compress.archivers.tar.TarArchiveOutputStream;

/**
 * The archives that clients have copied to a container that was not running. Those from before its VM existed are unpacked at
 * its first boot. Files below {@code /run} are unpacked at every boot, because the guest keeps that directory in memory.
 */
final class StagedFiles {
    private static final Pattern IN_MEMORY = Pattern.compile("(?s)(?:/var)?(/run/.+)");
    private static final String FIRST_BOOT = ".first";
    private static final String EVERY_BOOT = ".run";

    private final Path root;

    /** Deletes the files of all but the given containers. */
    StagedFiles(Scope scope, List<Container> existing) throws IOException {
        root = Files.createDirectories(scope.directory().resolve("files"));
        for (Path file : list("")) {
            if (existing.stream()
                    .noneMatch(each -> file.getFileName().toString().startsWith(each.id))) {
                Files.delete(file);
            }
        }
    }

    /** Stores an archive in a temporary file, which the caller deletes. */
    Path receive(InputStream archive) throws IOException {
        Path file = Files.createTempFile(root, "new-", "");
        try {
            OwnerOnly.fill(file, archive);
            return file;
        } catch (IOException e) {
            Files.delete(file);
            throw e;
        }
    }

    /** Keeps an archive for the root directory until the first boot. */
    void stage(Container container, Path archive) throws IOException {
        Files.createLink(next(container, FIRST_BOOT), archive);
    }

    /** Keeps the entries that an archive for this directory has below {@code /run}. Fails for an invalid archive. */
    void keepRunFiles(Container container, Path archive, String directory) throws IOException {
        Path part = Files.createTempFile(root, "new-", "");
        try {
            boolean any = false;
            try (TarArchiveInputStream in = open(archive);
                    TarArchiveOutputStream out =
                            new TarArchiveOutputStream(Files.newOutputStream(part), StandardCharsets.UTF_8.name())) {
                out.setLongFileMode(TarArchiveOutputStream.LONGFILE_POSIX);
                out.setBigNumberMode(TarArchiveOutputStream.BIGNUMBER_POSIX);
                for (TarArchiveEntry entry = in.getNextEntry(); entry != null; entry = in.getNextEntry()) {
                    Matcher path = IN_MEMORY.matcher(absolute(directory, entry));
                    if (path.matches() && !entry.isLink()) {
                        any = true;
                        entry.setName(path.group(1).substring(1));
                        out.putArchiveEntry(entry);
                        in.transferTo(out);
                        out.closeArchiveEntry();
                    }
                }
            }
            if (any) {
                Files.createLink(next(container, EVERY_BOOT), part);
            }
        } finally {
            Files.delete(part);
        }
    }

    void unpack(Container container, GuestFiles guest, boolean firstBoot) throws IOException {
        for (Path archive : archives(container, firstBoot ? FIRST_BOOT : EVERY_BOOT)) {
            try (InputStream in = Files.newInputStream(archive)) {
                guest.unpack(in, "/");
            }
        }
    }

    /** Returns a hash of the staged files, their owners and their modes. Their times differ in each run of a test. */
    String digest(Container container) throws IOException {
        List<Object> entries = new ArrayList<>();
        forEach(container, (entry, in) -> {
            MessageDigest content = Sha256.begin();
            in.transferTo(new DigestOutputStream(OutputStream.nullOutputStream(), content));
            entries.add(List.of(
                    entry.getName(),
                    entry.getLinkFlag(),
                    entry.getLinkName(),
                    entry.getMode(),
                    entry.getLongUserId(),
                    entry.getLongGroupId(),
                    Sha256.end(content)));
        });
        return Sha256.of(Json.of(entries).toString());
    }

    interface ContentReader {
        void read(TarArchiveEntry entry, InputStream content) throws IOException;
    }

    /** Reads the files that wait for the first boot. */
    void forEach(Container container, ContentReader reader) throws IOException {
        for (Path archive : archives(container, FIRST_BOOT)) {
            forEach(archive, reader);
        }
    }

    private static void forEach(Path archive, ContentReader reader) throws IOException {
        try (TarArchiveInputStream in = open(archive)) {
            for (TarArchiveEntry entry = in.getNextEntry(); entry != null; entry = in.getNextEntry()) {
                reader.read(entry, in);
            }
        }
    }

    /** Returns whether an archive for the root directory writes to one of the container's volumes or binds. */
    static boolean reachesMount(Container container, Path archive) throws IOException {
        AtomicBoolean reaches = new AtomicBoolean();
        forEach(archive, (entry, content) -> {
            if (container.mounts.stream()
                    .anyMatch(mount -> (absolute("/", entry) + "/").startsWith(mount.target() + "/"))) {
                reaches.set(true);
            }
        });
        return reaches.get();
    }

    private static String absolute(String directory, TarArchiveEntry entry) {
        return (directory + "/" + entry.getName()).replaceAll("/+(\\./+)*", "/");
    }

    void copy(Container from, Container to) throws IOException {
        for (Path archive : archives(from, FIRST_BOOT)) {
            stage(to, archive);
        }
    }

    void delete(Container container) throws IOException {
        for (Path file : list(container.id)) {
            Files.deleteIfExists(file);
        }
    }

    private static TarArchiveInputStream open(Path archive) throws IOException {
        return new CheckedTar(new BufferedInputStream(Files.newInputStream(archive)), StandardCharsets.UTF_8);
    }

    private Path next(Container container, String kind) throws IOException {
        return root.resolve(String.format(
                Locale.ROOT, "%s.%08d%s", container.id, list(container.id).size(), kind));
    }

    private List<Path> archives(Container container, String kind) throws IOException {
        return list(container.id).stream()
                .filter(file -> file.toString().endsWith(kind))
                .toList();
    }

    private List<Path> list(String prefix) throws IOException {
        try (Stream<Path> files = Files.list(root)) {
            return files.filter(file -> file.getFileName().toString().startsWith(prefix))
                    .sorted()
                    .toList();
        }
    }
}
