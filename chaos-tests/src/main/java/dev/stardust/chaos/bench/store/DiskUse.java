package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.External;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Measures the disk space that a directory uses. */
public final class DiskUse {
    private static final int TIMEOUT_S = 900;

    private DiskUse() {}

    static long bytes(Path directory) throws IOException {
        String line = External.run(TIMEOUT_S, List.of("du", "-s", "-B1", directory.toString()));
        return Long.parseLong(line.split("\t")[0].strip());
    }

    /** Returns the space of each entry of a directory that is in use, and its whole space under the key {@code total}. */
    public static Map<String, Long> byEntry(Path directory, String total) {
        List<String> du = List.of("du", "--all", "--max-depth=1", "-B1", directory.toString());
        // du fails if a file disappears while it runs.
        String lines = RetryPolicy.IMMEDIATE.call(e -> true, () -> External.run(TIMEOUT_S, du));
        Map<String, Long> bytes = new HashMap<>();
        lines.lines().map(line -> line.split("\t", 2)).forEach(fields -> {
            Path entry = Path.of(fields[1]);
            bytes.put(entry.equals(directory) ? total : entry.getFileName().toString(), Long.parseLong(fields[0]));
        });
        return bytes;
    }
}
