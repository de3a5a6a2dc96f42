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
import java.util.Set;
import java.util.TreeSet;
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
        return new SoakPart(name, List.of(script), List.of(), false);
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
                "all",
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
        assertReports("All 3 parts have passed, and their results are valid for " + commit);
    }

    @Test
    void resultDoesNotCountForChangedFiles() throws Exception {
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
        assertReports(
                "| good | " + first + "+", "| passed, outdated |", "Not passed on " + second + ": good, bad, last");
    }

    @Test
    void partDuringWhichTheCheckoutChangesStaysInterrupted() throws Exception {
        SoakPart edited = part("edited", "touch new");
        SoakRun run = start(Duration.ofMinutes(1), edited);
        ToolException changed = assertThrows(ToolException.class, () -> run.run(edited));
        assertTrue(changed.getMessage().contains("the checkout changed while edited ran"), changed::getMessage);
        assertFalse(run.report());
        assertReports("| interrupted, outdated |");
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

    private void write(String path, String text) throws IOException {
        Files.createDirectories(home.resolve(path).getParent());
        Files.writeString(home.resolve(path), text);
    }

    @Test
    void editToAPageResetsOnlyItsReaders() throws Exception {
        SoakPart reader = part("reader", "true").reading("README.md");
        SoakPart editor = part("editor", "echo edit >README.md");
        SoakRun run = start(Duration.ofMinutes(1), reader, editor);
        assertTrue(run.run(reader) && run.run(editor));
        assertFalse(run.report());
        commit();
        assertEquals(
                List.of(reader), start(Duration.ofMinutes(1), reader, editor).pending());
    }

    @Test
    void partDependsOnTheTestsAndPagesThatItsCodeNames() throws IOException {
        write("m/src/test/java/OneTest.java", "class OneTest extends TwoTest {}\n// Unlike OtherTest.");
        write("m/src/test/java/TwoTest.java", "read(\"../docs/read\"); fail(\"see docs/cited\");");
        write("m/src/test/java/OtherTest.java", "read(\"README.md\");");
        write("m/src/test/java/Helper.java", "SharedTest.help();");
        for (String path :
                List.of("m/src/test/java/SharedTest.java", "docs/read/page", "docs/cited", "README.md", "m/data.md")) {
            write(path, "");
        }
        Checkout checkout = new Checkout(home);
        Set<String> expected = new TreeSet<>(Set.of(
                ".gitignore",
                "stardust",
                "m/data.md",
                "m/src/test/java/Helper.java",
                "m/src/test/java/SharedTest.java"));
        assertEquals(expected, checkout.dependencies(LAST));
        expected.addAll(Set.of("m/src/test/java/OneTest.java", "m/src/test/java/TwoTest.java", "docs/read/page"));
        assertEquals(expected, checkout.dependencies(SoakPart.of("one", "soak tests --only a.OneTest")));
    }

    @Test
    void fingerprintCoversArgumentsModesAndDeletions() throws IOException {
        Set<String> seen = new TreeSet<>(Set.of(new Checkout(home).fingerprint(LAST)));
        assertTrue(seen.add(new Checkout(home).fingerprint(part("last", "false"))));
        Files.setPosixFilePermissions(home.resolve("stardust"), PosixFilePermissions.fromString("rw-------"));
        assertTrue(seen.add(new Checkout(home).fingerprint(LAST)));
        Files.delete(home.resolve("stardust"));
        assertTrue(seen.add(new Checkout(home).fingerprint(LAST)));
    }

    @Test
    void committingCodeResetsOnlyPartsThatTestedACloneWithoutIt() throws Exception {
        SoakPart cloning = LAST.cloningHead();
        write("code", "new");
        assertTrue(start().run(GOOD) && start().run(cloning));
        commit();
        assertEquals(
                List.of(cloning), start(Duration.ofMinutes(1), GOOD, cloning).pending());
    }

    @Test
    void resultWithoutAFingerprintIsOutdated() throws IOException {
        write("target/reports/soak-all/good.result", commit() + " PASSED 5\n");
        assertEquals(List.of(GOOD, BAD, LAST), start().pending());
    }

    @Test
    void releaseIsBuiltUntilOneBuildSucceeds(@TempDir Path directory) throws IOException {
        write("stardust", "#!/bin/sh\ncd \"${0%/*}/..\" && echo \"$1\" >>builds && test -e fixed\n");
        String release = commit();
        write("later", "");
        commit();
        ReleaseCache cache = new ReleaseCache(home, directory);
        assertThrows(ToolException.class, () -> cache.get(release));
        Files.createFile(directory.resolve("fixed"));
        Path checkout = cache.get(release);
        assertFalse(Files.exists(checkout.resolve("later")));
        assertEquals(checkout, cache.get(release));
        assertEquals(List.of("build", "build"), Files.readAllLines(directory.resolve("builds")));
    }
}
