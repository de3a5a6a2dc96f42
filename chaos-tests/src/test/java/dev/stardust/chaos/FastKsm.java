package dev.stardust.chaos;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Makes the kernel's KSM scanner fast for a test, and then restores its settings. The node has to start it. */
public final class FastKsm implements AutoCloseable {
    private static final Path RUN = Path.of("/sys/kernel/mm/ksm/run");
    private static final Path RATE = RUN.resolveSibling("pages_to_scan");

    private final List<String> run;
    private final List<String> rate;

    public FastKsm() throws IOException {
        assertTrue(Files.isWritable(RUN), "this test needs write access to " + RUN);
        run = Files.readAllLines(RUN);
        rate = Files.readAllLines(RATE);
        Files.writeString(RATE, "4000");
    }

    /** Returns whether a process has memory that KSM may merge. */
    public static boolean isMergeable(ProcessHandle process) throws IOException {
        return Files.readAllLines(Path.of("/proc/" + process.pid() + "/smaps")).stream()
                .anyMatch(line -> line.startsWith("VmFlags:") && line.contains(" mg"));
    }

    @Override
    public void close() throws IOException {
        Files.write(RUN, run);
        Files.write(RATE, rate);
    }
}
