package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Builds a minimal Java runtime for the lab machine, by running jlink on the current JDK. */
final class JavaRuntime {
    private static final List<String> MODULES =
            List.of("java.base", "java.logging", "java.management", "java.naming", "java.xml", "jdk.unsupported");

    private static final int JLINK_TIMEOUT_S = 120;

    private JavaRuntime() {}

    /**
     * Returns the runtime's directory. It contains no class archive; see {@link ClassArchive}.
     *
     * @throws dev.stardust.chaos.ToolException if this JDK has no jlink
     */
    static Path prepare(LabCache cache) throws IOException {
        Path jdk = Path.of(System.getProperty("java.home"));
        String name = "jre-" + Runtime.version() + "-" + LabCache.digest(MODULES, List.of(jdk.resolve("release")));
        return cache.get(
                name,
                directory -> External.run(
                        JLINK_TIMEOUT_S,
                        List.of(
                                jdk.resolve("bin/jlink").toString(),
                                "--add-modules",
                                String.join(",", MODULES),
                                "--no-header-files",
                                "--no-man-pages",
                                "--output",
                                directory.toString())));
    }

    /** The runtime's executables and libraries, whose dependencies must be copied too. */
    static List<Path> binaries(Path runtime) throws IOException {
        List<Path> all = new ArrayList<>(List.of(runtime.resolve("bin/java")));
        try (Stream<Path> files = Files.walk(runtime.resolve("lib"))) {
            files.filter(f -> f.toString().endsWith(".so")).sorted().forEach(all::add);
        }
        return all;
    }
}
