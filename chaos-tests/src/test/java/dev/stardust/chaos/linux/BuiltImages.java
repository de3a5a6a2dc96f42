package dev.stardust.chaos.linux;

import dev.stardust.chaos.External;
import dev.stardust.chunk.manifest.Sha256;
import dev.stardust.ops.tools.build.BuildCache;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** Builds images from Debian's packages with {@code src/test/systems/make.sh}, and caches them until a script changes. */
final class BuiltImages {
    private static final Path SCRIPTS = Path.of("src/test/systems");
    private static final int MAKE_S = 1200;

    private BuiltImages() {}

    static Path file(String name) throws IOException {
        StringBuilder scripts = new StringBuilder();
        try (Stream<Path> files = Files.walk(SCRIPTS)) {
            for (Path script : files.filter(Files::isRegularFile).sorted().toList()) {
                scripts.append(Files.readString(script));
            }
        }
        String recipe = Sha256.of(scripts.toString()).substring(0, 8);
        Path file = Files.createDirectories(BuildCache.directory().resolve("systems-" + recipe))
                .resolve(name);
        if (!Files.exists(file)) {
            Path unfinished = file.resolveSibling(name + ".new");
            Files.deleteIfExists(unfinished);
            External.run(MAKE_S, List.of(SCRIPTS.resolve("make.sh").toString(), name, unfinished.toString()));
            Files.move(unfinished, file);
        }
        return file;
    }
}
