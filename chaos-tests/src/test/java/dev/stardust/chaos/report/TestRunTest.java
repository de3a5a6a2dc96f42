package dev.stardust.chaos.report;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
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

    @Test
    void failedAndSkippedTestsMakeItFailToo() throws IOException {
        assertEquals(0, judge(false));
        report(
                "TEST-bad.xml",
                "<testcase name=\"b\" classname=\"dev.stardust.a.GoodTest\"><failure message=\"1&#10; is not 2\"/></testcase>");
        assertEquals(1, judge(false, "failed: a.GoodTest b: 1 is not 2", "2 passed, 1 failed"));
        report("TEST-bad.xml", "<testcase name=\"b\" classname=\"dev.stardust.a.GoodTest\"><skipped/></testcase>");
        assertEquals(1, judge(false, "skipped: a.GoodTest b", "2 passed, 0 failed"));
    }

    @Test
    void testThatPassedOnlyOnRetryIsNamed() throws IOException {
        report(
                "TEST-late.xml",
                "<testcase name=\"b\" classname=\"dev.stardust.a.GoodTest\"><flakyFailure message=\"late\"/></testcase>");
        assertEquals(0, judge(false, "passed only on retry: a.GoodTest b: late", "3 passed, 0 failed"));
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
