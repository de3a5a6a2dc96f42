package dev.stardust.chaos.lab;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ConsoleProcessTest {
    private static final Duration LONG = Duration.ofMinutes(5);

    @TempDir
    Path directory;

    private final LabConsole console = new LabConsole(List.of("one"));

    private String run(String script, Duration limit, ProcessWatchdog policies) throws IOException {
        return ConsoleProcess.run(List.of("sh", "-c", script), console, directory.resolve("log"), limit, policies);
    }

    @Test
    void verdictsComeFromTheConsoleNotFromTheExitCode() throws IOException {
        assertEquals("the process exited with code 0", run("echo case one FAILED 1 ms: bad", LONG, took -> false));
        assertFalse(console.verdicts("").get(0).ok());
        assertTrue(
                Files.readString(directory.resolve("log")).matches(" +[0-9]+\\.[0-9]{3} case one FAILED 1 ms: bad\n"));
    }

    @Test
    void processIsKilledAtItsTimeLimit() throws IOException {
        assertEquals(
                "the process was killed after 0 s",
                run("echo case one begin; exec sleep 600", Duration.ofMillis(300), took -> false));
        assertEquals("the case did not finish: x", console.verdicts("x").get(0).detail());
    }

    @Test
    void hungKernelIsKilledEarlyOnRequest() throws IOException {
        String end = run("echo BUG: soft lockup - CPU#0; exec sleep 600", LONG, took -> console.kernelFailed());
        assertTrue(end.startsWith("the process hung and was killed after "), end);
    }

    @Test
    void hungProcessIsDiagnosedBeforeItIsKilled() throws IOException {
        run(
                "echo BUG: soft lockup - CPU#0; read question; echo asked $question; exec sleep 600",
                LONG,
                new ProcessWatchdog() {
                    @Override
                    public boolean shouldKill(Duration took) {
                        return console.kernelFailed();
                    }

                    @Override
                    public String diagnosticInput() {
                        return "why?\n";
                    }
                });
        assertTrue(Files.readString(directory.resolve("log")).contains(" asked why?\n"));
    }

    @Test
    void sleepingProcessIsWoken() throws IOException {
        String end = run("read word; echo case one ok 1 ms, $word", LONG, new ProcessWatchdog() {
            @Override
            public boolean shouldKill(Duration took) {
                return false;
            }

            @Override
            public String wake(Duration took) {
                return took.toMillis() > 300 ? "up\n" : "";
            }
        });
        assertEquals("the process exited with code 0", end);
        assertTrue(console.verdicts("").get(0).ok());
    }

    @Test
    void processDiesWithItsParentJvm() throws IOException, InterruptedException {
        Path pidFile = directory.resolve("pid");
        Process jvm = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-cp",
                        System.getProperty("java.class.path"),
                        Starter.class.getName(),
                        pidFile.toString())
                .inheritIO()
                .start();
        try {
            eventually("the process is there", () -> Files.exists(pidFile));
            ProcessHandle started = ProcessHandle.of(
                            Long.parseLong(Files.readString(pidFile).strip()))
                    .orElseThrow();
            jvm.destroyForcibly();
            eventually("the process is gone", () -> !started.isAlive());
        } finally {
            jvm.destroyForcibly();
        }
    }

    /** Another JVM, which is going to be killed. */
    static final class Starter {
        public static void main(String[] args) throws IOException {
            String script = "echo $$ > " + args[0] + ".new; mv " + args[0] + ".new " + args[0] + "; exec sleep 600";
            Path log = Path.of(args[0] + ".log");
            ConsoleProcess.run(List.of("sh", "-c", script), new LabConsole(List.of("one")), log, LONG, took -> false);
        }
    }
}
