package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** The files that {@code benchmarks/databases} builds: Debian with Redis, PostgreSQL and {@code textMib} of text. */
public record GuestImage(Path directory, int textMib) {
    static final String COMMAND = "/usr/local/bin/serve.sh";
    static final String VERIFY_COMMAND = "/usr/local/bin/verify.sh";

    private static final int BUILD_TIMEOUT_S = 1800;
    private static final int SYSTEM_MIB = 256;

    /** Builds the image, unless it is cached. */
    public static GuestImage prepare(int textMib) throws IOException {
        Path scripts = Report.home().resolve("benchmarks/databases").toAbsolutePath();
        String recipe;
        try (Stream<Path> files = Files.walk(scripts)) {
            recipe = LabCache.digest(
                    List.of(), files.filter(Files::isRegularFile).sorted().toList());
        }
        Path directory = LabCache.ofUser().get("databases-" + textMib + "-" + recipe, path -> {
            System.out.println("Building a guest with " + textMib + " MiB of text. Later runs reuse it.");
            External.run(
                    BUILD_TIMEOUT_S,
                    List.of(scripts.resolve("build.sh").toString(), Integer.toString(textMib), path.toString()));
        });
        return new GuestImage(directory, textMib);
    }

    public Path disk() {
        return directory.resolve("disk.ext4");
    }

    /** Returns ASCII text that is in neither database. */
    String notes() throws IOException {
        return Files.readString(directory.resolve("notes.txt"));
    }

    /** Returns enough memory for the guest to cache all its data, as a multiple of 64 MiB. */
    int memoryMib() {
        return SYSTEM_MIB + (textMib + 39) / 40 * 64;
    }
}
