package dev.stardust.chaos.soak;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Reads the memory use (PSS) of a process from {@code /proc}. */
final class ProcessUse {
    private ProcessUse() {}

    /** The process's PSS in KiB, or 0 if it has exited. */
    static long pssKib(int pid) {
        try {
            return pssKib(Files.readAllLines(Path.of("/proc/" + pid + "/smaps_rollup")));
        } catch (IOException e) {
            // The process exited after it was listed.
            return 0;
        }
    }

    /** Parses the PSS from the lines of {@code smaps_rollup}. */
    static long pssKib(List<String> lines) {
        for (String line : lines) {
            if (line.startsWith("Pss:")) {
                return Long.parseLong(line.replaceAll("\\D", ""));
            }
        }
        throw new IllegalArgumentException("smaps_rollup has no Pss");
    }
}
