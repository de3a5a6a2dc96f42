package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.vm.process.RunsIn;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.stream.Stream;

/** Deletes directory trees. */
@RunsIn(BOTH)
public final class FileTree {
    private FileTree() {}

    /** Deletes a directory recursively, if it exists. Does not follow symbolic links. */
    public static void delete(Path folder) throws IOException {
        if (Files.exists(folder, LinkOption.NOFOLLOW_LINKS)) {
            try (Stream<Path> paths = Files.walk(folder)) {
                for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
                    Files.deleteIfExists(path);
                }
            } catch (UncheckedIOException e) {
                throw e.getCause();
            }
        }
    }
}
