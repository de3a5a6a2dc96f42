package dev.stardust.chunk.volume;

import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.PathMatcher;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/**
 * Lists the directory of a VM or volume. To give a worker access, the node exchanges such a directory with another that
 * has the same files, and then empties the former one. A plain listing that has started before would miss files.
 */
public final class DiskDirectory {
    private DiskDirectory() {}

    /** Returns all files in the directory. */
    public static List<Path> list(Path directory) throws IOException {
        return list(directory, file -> true);
    }

    /** Returns the files whose names match a glob pattern. */
    public static List<Path> list(Path directory, String glob) throws IOException {
        PathMatcher matcher = directory.getFileSystem().getPathMatcher("glob:" + glob);
        return list(directory, file -> matcher.matches(file.getFileName()));
    }

    static List<Path> list(Path directory, DirectoryStream.Filter<Path> filter) throws IOException {
        while (true) {
            Object before = identity(directory);
            List<Path> files = new ArrayList<>();
            try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory, filter)) {
                entries.forEach(files::add);
            }
            if (Objects.equals(before, identity(directory))) {
                return files;
            }
        }
    }

    private static Object identity(Path directory) throws IOException {
        return Files.readAttributes(directory, BasicFileAttributes.class).fileKey();
    }
}
