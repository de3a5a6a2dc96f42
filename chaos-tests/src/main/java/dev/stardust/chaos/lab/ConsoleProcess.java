package dev.stardust.chaos.lab;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a process (QEMU or a JVM) that prints the results of lab test cases. Its exit code does not affect the results.
 * The process is killed at its timeout, if it does not exit soon after the last result, and when this JVM exits or
 * dies.
 */
final class ConsoleProcess {
    private static final Logger LOG = LoggerFactory.getLogger(ConsoleProcess.class);
    private static final int LOOK_MS = 50;

    /** The time allowed for a lab machine to power off. */
    private static final Duration END_LIMIT = Duration.ofSeconds(10);

    /** The time allowed for the diagnostic output before a hung process is killed. */
    private static final Duration ANSWER_LIMIT = Duration.ofSeconds(3);

    private ConsoleProcess() {}

    /**
     * Runs the process until it exits or is killed.
     *
     * @param console receives the output lines
     * @param log receives the same lines, prefixed with the seconds since the start
     * @param limit the timeout after which the process is killed
     * @return a description of how the process stopped
     */
    static String run(List<String> command, LabConsole console, Path log, Duration limit, ProcessWatchdog policies)
            throws IOException {
        List<String> guarded = new ArrayList<>(List.of("setpriv", "--pdeathsig", "KILL", "--"));
        guarded.addAll(command);
        try (Teardown teardown = new Teardown()) {
            Process process =
                    new ProcessBuilder(guarded).redirectErrorStream(true).start();
            Thread reader = new Thread(() -> read(process, console, log), "console");
            teardown.add(() -> {
                // Kill through the handle, because Process.destroyForcibly discards unread output.
                process.toHandle().destroyForcibly();
                reader.join(END_LIMIT.toMillis());
            });
            reader.start();
            return await(process, console, limit, policies);
        }
    }

    private static String await(Process process, LabConsole console, Duration limit, ProcessWatchdog policies) {
        long start = System.nanoTime();
        long limitNs = limit.toNanos();
        try {
            while (!process.waitFor(LOOK_MS, TimeUnit.MILLISECONDS)) {
                long took = System.nanoTime() - start;
                if (console.isComplete()) {
                    limitNs = Math.min(limitNs, took + END_LIMIT.toNanos());
                }
                if (took > limitNs) {
                    return "the process was killed after " + TimeUnit.NANOSECONDS.toSeconds(took) + " s";
                }
                if (policies.shouldKill(Duration.ofNanos(took))) {
                    write(process, policies.diagnosticInput());
                    if (!policies.diagnosticInput().isEmpty()) {
                        process.waitFor(ANSWER_LIMIT.toMillis(), TimeUnit.MILLISECONDS);
                    }
                    return "the process hung and was killed after " + TimeUnit.NANOSECONDS.toSeconds(took) + " s";
                }
                write(process, policies.wake(Duration.ofNanos(took)));
            }
            return "the process exited with code " + process.exitValue();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ToolException(ToolException.INTERNAL, "interrupted while running test cases", e);
        }
    }

    private static void write(Process process, String text) {
        if (text.isEmpty()) {
            return;
        }
        try {
            process.getOutputStream().write(text.getBytes(StandardCharsets.ISO_8859_1));
            process.getOutputStream().flush();
        } catch (IOException e) {
            LOG.info("cannot write to the standard input of process {}", process.pid(), e);
        }
    }

    private static void read(Process process, LabConsole console, Path log) {
        long start = System.nanoTime();
        try (BufferedReader lines = process.inputReader(StandardCharsets.ISO_8859_1);
                Writer out = Files.newBufferedWriter(log)) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                console.add(line);
                out.write(String.format(Locale.ROOT, "%8.3f %s%n", (System.nanoTime() - start) / 1e9, line));
                out.flush();
            }
        } catch (IOException e) {
            throw new UncheckedIOException("cannot copy the console output to " + log, e);
        }
    }
}
