package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.bench.BuiltGuest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The files that {@code benchmarks/databases} builds: Debian with Redis, PostgreSQL and {@code textMib} of text. */
public record GuestImage(Path directory, int textMib) {
    static final String COMMAND = "/usr/local/bin/serve.sh";
    static final String VERIFY_COMMAND = "/usr/local/bin/verify.sh";

    private static final int SYSTEM_MIB = 256;

    /** Builds the image, unless it is cached. */
    public static GuestImage prepare(int textMib) throws IOException {
        Path directory = BuiltGuest.get(
                "databases", "a guest with " + textMib + " MiB of text", List.of(Integer.toString(textMib)));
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
