package dev.stardust.vm.boot.secure;

import dev.stardust.chunk.manifest.Sha256;
import java.io.File;
import java.io.IOException;
import java.nio.file.FileVisitOption;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Clock;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Lists the files of a class path with their SHA-256. A file is hashed again only after it has changed. */
public final class BuildFiles {
    /** File times are coarse, so a file that has just changed could change again without getting a new time. */
    private static final Duration TIME_RESOLUTION = Duration.ofSeconds(2);

    private final List<Path> entries;
    private final Clock clock;
    private final Map<Path, Hashed> cache = new HashMap<>();

    private record Hashed(Map<String, Object> attributes, String sha256) {}

    public BuildFiles(String classPath) {
        this(classPath, Clock.systemUTC());
    }

    BuildFiles(String classPath, Clock clock) {
        this.entries = Stream.of(classPath.split(File.pathSeparator, -1))
                .map(entry -> Path.of(entry).toAbsolutePath())
                .toList();
        this.clock = clock;
    }

    /**
     * Returns one line for each entry that exists, as {@code sha256sum} prints it. The text does not depend on where
     * Stardust is installed.
     */
    public synchronized String list() throws IOException {
        List<String> lines = new ArrayList<>();
        for (Path entry : entries) {
            if (Files.exists(entry)) {
                lines.add(line(Files.isDirectory(entry) ? hashDirectory(entry) : hash(entry), entry.getFileName()));
            }
        }
        return lines.stream().sorted().collect(Collectors.joining());
    }

    /** Returns the names of the files that differ between two lists. */
    static List<String> differences(String first, String second) {
        return Stream.concat(
                        first.lines().filter(line -> !second.contains(line)),
                        second.lines().filter(line -> !first.contains(line)))
                .map(line -> line.substring(line.indexOf(' ') + 1).strip())
                .distinct()
                .sorted()
                .toList();
    }

    private static String line(String sha256, Path name) {
        return sha256 + "  " + name + "\n";
    }

    private String hashDirectory(Path directory) throws IOException {
        StringBuilder lines = new StringBuilder();
        try (Stream<Path> tree = Files.walk(directory, FileVisitOption.FOLLOW_LINKS)) {
            for (Path file : tree.filter(Files::isRegularFile).sorted().toList()) {
                lines.append(line(hash(file), directory.relativize(file)));
            }
        }
        return Sha256.of(lines.toString());
    }

    private String hash(Path file) throws IOException {
        if (!file.getFileSystem().supportedFileAttributeViews().contains("unix")) {
            return Sha256.of(file);
        }
        // Unlike the modification time, the change time cannot be set by the file's owner.
        Map<String, Object> attributes = Files.readAttributes(file, "unix:dev,ino,size,ctime");
        Hashed known = cache.get(file);
        if (known != null && known.attributes().equals(attributes)) {
            return known.sha256();
        }
        boolean settled = ((FileTime) attributes.get("ctime"))
                .toInstant()
                .plus(TIME_RESOLUTION)
                .isBefore(clock.instant());
        String sha256 = Sha256.of(file);
        if (settled) {
            cache.put(file, new Hashed(attributes, sha256));
        }
        return sha256;
    }
}
