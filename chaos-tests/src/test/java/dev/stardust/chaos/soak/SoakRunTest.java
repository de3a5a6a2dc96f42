package dev.stardust.chaos.soak;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs parts in a repository whose {@code stardust} is a shell. */
class SoakRunTest {
    private static final SoakPart GOOD = part("good", "echo 'stardust: not run here: a.BTest c: needs root'");
    private static final SoakPart BAD = part("bad", "test -e target/fixed");
    private static final SoakPart LAST = part("last", "true");

    @TempDir
    Path home;

    private static SoakPart part(String name, String script) {
        return new SoakPart(name, List.of(script));
    }

    @BeforeEach
    void createRepository() throws IOException {
        Path launcher = Files.writeString(home.resolve("stardust"), "#!/bin/sh\neval \"$1\"\n");
        Files.setPosixFilePermissions(launcher, PosixFilePermissions.fromString("rwx------"));
        Files.writeString(home.resolve(".gitignore"), "target\n");
        commit();
    }

    private String commit() {
        String script =
                "cd \"$1\" && git init -q 2>/dev/null && git add -A && git -c user.name=test -c user.email=test@example.com"
                        + " -c commit.gpgsign=false commit -q --allow-empty -m change && git rev-parse --short=8 HEAD";
        return External.run(60, List.of("sh", "-c", script, "sh", home.toString()))
                .strip();
    }

    private SoakRun start(Duration limit, SoakPart... parts) throws IOException {
        return new SoakRun(
                home,
                List.of(parts),
                limit,
                new PrintStream(OutputStream.nullOutputStream(), true, StandardCharsets.UTF_8));
    }

    private SoakRun start() throws IOException {
        return start(Duration.ofMinutes(1), GOOD, BAD, LAST);
    }

    private void assertReports(String... lines) throws IOException {
        String report =
                Files.readString(home.resolve("target/reports/soak-all.md")).replaceAll(" +", " ");
        for (String line : lines) {
            assertTrue(report.contains(line), report);
        }
    }

    @Test
    void resumesWithTheUntriedPartsAndRetriesTheFailedOnesLast() throws Exception {
        String commit = commit();
        assertTrue(start().run(GOOD));
        assertFalse(start().run(BAD));

        assertEquals(List.of(LAST, BAD), start().pending());
        assertFalse(start().report());
        assertReports(
                "| good | " + commit + " | passed | 0:",
                "| bad | " + commit + " | failed | 0:",
                "| last | | never run |",
                "- good, not run here: a.BTest c: needs root",
                "Not passed on " + commit + ": bad, last\n");

        Files.createFile(home.resolve("target/fixed"));
        assertTrue(start().run(BAD) && start().run(LAST));
        assertEquals(List.of(), start().pending());
        assertTrue(start().report());
        assertReports("All 3 parts have passed on " + commit);
    }

    @Test
    void resultDoesNotCountForAnotherCommitOrForChangedFiles() throws Exception {
        String first = commit();
        start().run(GOOD);
        Files.writeString(home.resolve("new"), "one");
        assertEquals(List.of(GOOD, BAD, LAST), start().pending());
        start().run(GOOD);
        assertEquals(List.of(BAD, LAST), start().pending());
        Files.writeString(home.resolve("new"), "two");
        assertEquals(List.of(GOOD, BAD, LAST), start().pending());

        String second = commit();
        assertFalse(start().report());
        assertReports("| good | " + first + "+", "Not passed on " + second + ": good, bad, last");
    }

    @Test
    void partDuringWhichTheCheckoutChangesStaysInterrupted() throws Exception {
        SoakPart edited = part("edited", "touch new");
        SoakRun run = start(Duration.ofMinutes(1), edited);
        ToolException changed = assertThrows(ToolException.class, () -> run.run(edited));
        assertTrue(changed.getMessage().contains("the checkout changed while edited ran"), changed::getMessage);
        assertFalse(run.report());
        assertReports("| interrupted |");
    }

    @Test
    void partIsStoppedAtTheLimit() throws Exception {
        SoakPart endless = part("endless", "exec sleep 600.125");
        SoakRun run = start(Duration.ofMillis(300), endless);
        assertFalse(run.run(endless));
        assertFalse(ProcessHandle.allProcesses()
                .anyMatch(process -> process.info().commandLine().orElse("").endsWith("sleep 600.125")));
        assertFalse(run.report());
        assertReports("| timed out |");
    }
}
