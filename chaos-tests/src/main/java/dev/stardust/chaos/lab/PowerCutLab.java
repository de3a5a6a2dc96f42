package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.lab.cases.LinuxCases;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * Simulates power loss by killing a lab machine while a test case writes to its third disk. Writes that the lab's
 * kernel had not flushed are lost. The disk is kept between power cuts.
 */
public final class PowerCutLab implements AutoCloseable {
    private static final long DISK_BYTES = 512L << 20;
    private static final int TIMEOUT_S = 120;
    private static final Duration LIMIT = Duration.ofMinutes(5);

    private final LinuxRun run;
    private final List<LinuxCase> cases;
    private final TempDirectory work;
    private final Path disk;
    private final Path log;

    /**
     * Creates the disk with an empty ext4.
     *
     * @param caseName a case that runs forever
     * @param directory receives temporary images and the latest console log, which is kept
     */
    public PowerCutLab(String caseName, Path directory) throws IOException {
        cases = List.of(LinuxCases.named(caseName));
        run = new LinuxRun(LinuxMode.LAB, directory);
        work = TempDirectory.create(directory, caseName + "-");
        log = directory.resolve(caseName + ".log");
        disk = work.path().resolve("disk.ext4");
        try (RandomAccessFile file = new RandomAccessFile(disk.toFile(), "rw")) {
            file.setLength(DISK_BYTES);
        }
        External.run(TIMEOUT_S, List.of("/usr/sbin/mkfs.ext4", "-q", disk.toString()));
    }

    /**
     * Runs the case and cuts the power. A lab machine that hangs first is killed, and the case is retried once.
     *
     * @param lines receives the console output
     * @param now polled to decide when to cut the power
     * @throws ToolException with the console output, if the lab machine stops before the cut
     */
    public void cut(Consumer<String> lines, BooleanSupplier now) throws IOException {
        try (TempDirectory images = TempDirectory.create(work.path(), "images-")) {
            List<String> command = run.prepare(cases, images.path(), disk);
            boolean done = cut(command, lines, now);
            if (!done) {
                done = cut(command, lines, now);
            }
            if (!done) {
                throw new ToolException(
                        ToolException.INTERNAL, "the lab machine hung twice in a row; see docs/internals/testing.md");
            }
        }
    }

    /** False if the lab hung. */
    private boolean cut(List<String> command, Consumer<String> lines, BooleanSupplier now) throws IOException {
        LabConsole console = new LabConsole(cases.stream().map(LinuxCase::name).toList(), lines);
        LabWatchdog watch = new LabWatchdog(console, false);
        boolean[] cut = new boolean[1];
        ProcessWatchdog policies = new ProcessWatchdog() {
            @Override
            public boolean shouldKill(Duration took) {
                cut[0] = now.getAsBoolean();
                return cut[0] || watch.shouldKill(took);
            }

            @Override
            public String wake(Duration took) {
                return watch.wake(took);
            }
        };
        String end = ConsoleProcess.run(command, console, log, LIMIT, policies);
        if (!cut[0] && !watch.hung()) {
            throw new ToolException(
                    ToolException.INTERNAL,
                    "the lab machine stopped before the planned power cut: "
                            + console.verdicts(end).get(0).describe());
        }
        return cut[0];
    }

    /** Copies a directory from the disk as the next mount would see it. The disk itself is not modified. */
    public void copy(String directory, Path target) throws IOException {
        Path copy = work.path().resolve("copy.ext4");
        External.run(TIMEOUT_S, List.of("cp", "--sparse=always", disk.toString(), copy.toString()));
        // Exit code 1 means that e2fsck repaired something. That is expected after a power cut, because it replays the
        // journal.
        External.run(
                TIMEOUT_S, List.of("sh", "-c", "/usr/sbin/e2fsck -fy \"$1\" || [ $? -eq 1 ]", "sh", copy.toString()));
        External.run(
                TIMEOUT_S, List.of("/usr/sbin/debugfs", "-R", "rdump /" + directory + " " + target, copy.toString()));
        Files.delete(copy);
    }

    @Override
    public void close() throws IOException {
        work.close();
        run.close();
    }
}
