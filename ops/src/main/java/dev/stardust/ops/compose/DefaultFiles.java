package dev.stardust.ops.compose;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/** Finds the Compose files of a project whose user has named none. */
public final class DefaultFiles {
    private static final List<String> NAMES =
            List.of("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml");

    private DefaultFiles() {}

    /** Returns a directory's Compose file, followed by its override file if there is one. Empty without a Compose file. */
    public static List<Path> in(Path directory) {
        Optional<Path> main = first(directory, NAMES.stream());
        Optional<Path> override =
                main.flatMap(found -> first(directory, NAMES.stream().map(name -> name.replace(".", ".override."))));
        return Stream.concat(main.stream(), override.stream()).toList();
    }

    private static Optional<Path> first(Path directory, Stream<String> names) {
        return names.map(directory::resolve).filter(Files::isRegularFile).findFirst();
    }
}
