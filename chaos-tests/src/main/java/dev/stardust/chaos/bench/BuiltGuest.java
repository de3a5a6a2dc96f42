package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** Builds a guest with the {@code build.sh} of a directory in {@code benchmarks}. */
public final class BuiltGuest {
    private static final int BUILD_TIMEOUT_S = 1800;

    private BuiltGuest() {}

    /**
     * Returns the cached directory that the script has filled.
     *
     * @param arguments the script's arguments before that directory
     */
    public static Path get(String name, String description, List<String> arguments) throws IOException {
        Path sources = Report.home().resolve("benchmarks").resolve(name).toAbsolutePath();
        String recipe;
        try (Stream<Path> files = Files.walk(sources)) {
            recipe = LabCache.digest(
                    arguments, files.filter(Files::isRegularFile).sorted().toList());
        }
        return LabCache.ofUser().get(name + "-" + recipe, path -> {
            System.out.println("Building " + description + ". Later runs reuse it.");
            List<String> command =
                    new ArrayList<>(List.of(sources.resolve("build.sh").toString()));
            command.addAll(arguments);
            command.add(path.toString());
            External.run(BUILD_TIMEOUT_S, command);
        });
    }
}
