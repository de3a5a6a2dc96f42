package dev.stardust.chaos.report;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.Cli;
import dev.stardust.chaos.External;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TestRunTest {
    @TempDir
    Path project;

    @BeforeEach
    void makeModule() throws IOException {
        Files.createDirectories(project.resolve("m/target/test-classes/dev/stardust/a"));
        Files.writeString(project.resolve("m/pom.xml"), "<project/>");
        for (String built : List.of("GoodTest", "GoodTest$Inner", "VmmTest", "Helper")) {
            Files.write(project.resolve("m/target/test-classes/dev/stardust/a/" + built + ".class"), new byte[0]);
        }
        report(
                "TEST-good.xml",
                """
                <testcase name="works" classname="dev.stardust.a.GoodTest" time="1"/>
                <testcase name="eachWorks(int)[2]" classname="dev.stardust.a.GoodTest"><system-out>x</system-out></testcase>
                """);
    }

    private void report(String file, String cases) throws IOException {
        Path report = project.resolve("m/target/surefire-reports").resolve(file);
        Files.createDirectories(report.getParent());
        Files.writeString(report, "<?xml version=\"1.0\"?>\n<testsuite>\n" + cases + "</testsuite>\n");
    }

    private int judge(boolean whole, String... said) throws IOException {
        ByteArrayOutputStream out = new ByteArrayOutputStream();
        int code = TestRun.judge(project, List.of("vmm"), whole, new PrintStream(out, true, StandardCharsets.UTF_8));
        for (String words : said) {
            assertTrue(out.toString(StandardCharsets.UTF_8).contains(words), out::toString);
        }
        return code;
    }

    @Test
    void aTestThatRanNowhereMakesTheRunFail() throws IOException {
        assertEquals(1, judge(true, "test class did not run: dev.stardust.a.VmmTest", "2 passed, 0 failed"));
        report("vmm/TEST-vmm.xml", "<testcase name=\"boots\" classname=\"dev.stardust.a.VmmTest\"/>");
        assertEquals(0, judge(true, "in lab machines: 1, on this host: 2", "3 passed, 0 failed"));
        assertEquals(
                List.of("a.GoodTest eachWorks 1", "a.GoodTest works 1", "a.VmmTest boots 1"),
                Files.readAllLines(project.resolve("target/tests.txt")));
    }

    /** A wrong reason would show only on a host where the assumption fails. */
    @Test
    void everyAssumptionInTheSourcesHasAnAcceptedReason() throws IOException {
        Pattern assumption = Pattern.compile("\\bassume(True|False)\\([^;]*;");
        List<String> found = new ArrayList<>();
        try (Stream<Path> modules = Files.list(Cli.home())) {
            for (Path tests : modules.map(module -> module.resolve("src/test/java"))
                    .filter(Files::isDirectory)
                    .toList()) {
                try (Stream<Path> files = Files.walk(tests)) {
                    for (Path file : files.filter(Files::isRegularFile).toList()) {
                        assumption
                                .matcher(Files.readString(file))
                                .results()
                                .forEach(call -> found.add(file.getFileName() + ": " + call.group()));
                    }
                }
            }
        }
        assertFalse(found.isEmpty());
        assertEquals(
                List.of(),
                found.stream()
                        .filter(call -> !call.contains(TestRun.NOT_RUN_HERE))
                        .toList());
    }

    @Test
    void failedAndSkippedTestsMakeItFailToo() throws IOException {
        assertEquals(0, judge(false));
        report(
                "TEST-bad.xml",
                "<testcase name=\"b\" classname=\"dev.stardust.a.GoodTest\"><failure message=\"1&#10; is not 2\"/></testcase>");
        assertEquals(1, judge(false, "failed: a.GoodTest b: 1 is not 2", "2 passed, 1 failed"));
        report("TEST-bad.xml", "<testcase name=\"b\" classname=\"dev.stardust.a.GoodTest\"><skipped/></testcase>");
        assertEquals(1, judge(false, "skipped: a.GoodTest b", "2 passed, 0 failed, 1 skipped, which fails the run"));
    }

    @Test
    void classThatAbortsBeforeItsFirstTestFailsAPartialRun() throws IOException {
        Files.writeString(
                project.resolve("m/target/surefire-reports/TEST-empty.xml"),
                "<testsuite name='dev.stardust.a.VmmTest' tests='0' skipped='0'/>");
        assertEquals(1, judge(false, "test class did not run: dev.stardust.a.VmmTest"));
        report("TEST-nested.xml", "<testcase name='b' classname='dev.stardust.a.VmmTest$Nested'/>");
        assertEquals(0, judge(false));
    }

    @Test
    void testThatTheHostCannotRunIsCountedApartWithItsReason() throws IOException {
        String aborted = "<testcase name=\"b\" classname=\"dev.stardust.a.GoodTest\"><skipped type=\"Aborted\">"
                + "Assumption failed: %s\n at b</skipped></testcase>";
        report("TEST-host.xml", aborted.formatted("not run here: containers need root"));
        assertEquals(
                0,
                judge(
                        false,
                        "not run here: a.GoodTest b: containers need root\n",
                        "2 passed, 0 failed, 1 not run here"));
        report("TEST-host.xml", aborted.formatted("not run here: "));
        assertEquals(1, judge(false, "skipped: a.GoodTest b"));
    }

    @Test
    void summaryShowsTheStagesAndTheSlowestClassesFirst() throws IOException {
        Files.writeString(
                Files.createDirectories(project.resolve("target")).resolve("stages.txt"),
                "65 build\n600 tests of modules\n");
        Path reports = project.resolve("m/target/surefire-reports");
        String timed = "<testsuite name='%1$s' time='%2$s'><testcase name='b' classname='%1$s'/></testsuite>";
        Files.writeString(reports.resolve("TEST-a.xml"), timed.formatted("dev.stardust.a.ATest", "7.4"));
        Files.writeString(reports.resolve("TEST-z.xml"), timed.formatted("dev.stardust.a.ZTest", "1,204.2"));
        assertEquals(
                0,
                judge(
                        false,
                        "    1:05  build\n   10:00  tests of modules\n",
                        "classes:\n   20:04  a.ZTest\n    0:07  a.ATest\n"));
    }

    @Test
    void progressWeighsTheFinishedClassesByTheirUsualTimes() throws IOException {
        Files.writeString(
                Files.createDirectory(project.resolve("scripts")).resolve("test-times.txt"),
                "30 a.GoodTest\n90 a.VmmTest\n");
        Files.writeString(
                project.resolve("m/target/surefire-reports/good.txt"),
                "Tests run: 9, Failures: 1, Errors: 1, Skipped: 0, Time elapsed: 2 s <<< FAILURE! -- in dev.stardust.a.GoodTest\n");
        assertEquals(
                "stardust: 25% done after 2 min; 9 tests have run, 2 failed; about 7 min left\n",
                External.run(60, List.of(Cli.home() + "/scripts/test-progress.sh", project.toString(), "130")));
    }

    @Test
    void progressPrintsEachFailureOnceAndRepeatsItsName() throws IOException {
        Files.writeString(
                Files.createDirectory(project.resolve("scripts")).resolve("test-times.txt"), "90 a.VmmTest\n");
        Files.writeString(
                project.resolve("m/target/surefire-reports/good.txt"),
                """
                Tests run: 9, Failures: 1, Errors: 2, Skipped: 0, Time elapsed: 2 s <<< FAILURE! -- in dev.stardust.a.GoodTest
                dev.stardust.a.GoodTest.eachWorks(int)[2] -- Time elapsed: 1 s <<< FAILURE!
                org.opentest4j.AssertionFailedError:\s
                first line
                second line
                \tat org.junit.jupiter.api.Assertions.assertTrue(Assertions.java:191)

                dev.stardust.a.GoodTest.works -- Time elapsed: 1 s <<< ERROR!
                java.util.concurrent.TimeoutException
                \tat dev.stardust.a.GoodTest.works(GoodTest.java:9)

                dev.stardust.a.GoodTest -- Time elapsed: 2 s <<< ERROR!
                java.io.IOException: cannot stop
                """);
        List<String> command = List.of(Cli.home() + "/scripts/test-progress.sh", project.toString(), "130");
        String progress = "stardust: 0% done after 2 min; 9 tests have run, 3 failed"
                + " (GoodTest.eachWorks(int)[2], GoodTest.works, GoodTest)\n";
        assertEquals(
                """
                stardust: failed: GoodTest.eachWorks(int)[2]: org.opentest4j.AssertionFailedError: first line
                stardust: failed: GoodTest.works: java.util.concurrent.TimeoutException
                stardust: failed: GoodTest: java.io.IOException: cannot stop
                """
                        + progress,
                External.run(60, command));
        assertEquals(progress, External.run(60, command));
    }

    @Test
    void aDamagedReportIsNamed() throws IOException {
        report("TEST-cut.xml", "<testcase name=");
        IOException damaged = assertThrows(IOException.class, () -> judge(false));
        assertTrue(damaged.getMessage().contains("TEST-cut.xml is damaged"), damaged.getMessage());
    }

    @Test
    void aClassMayBeLeftToTheSoakOnlyAsAWhole() throws IOException {
        Path source = Files.createDirectories(project.resolve("m/src/test/java/dev/stardust/a"))
                .resolve("VmmTest.java");
        Files.writeString(source, "class VmmTest {\n    @Tag(\"soak\")\n    void one() {}\n}\n");
        assertEquals(1, judge(true, "test class did not run"));
        Files.writeString(source, "@Tag(\"soak\")\nclass VmmTest {}\n");
        assertEquals(0, judge(true));
    }
}
