package dev.stardust.vm.guest;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;

class GcReportTest {
    @Test
    void parsesTheOutputOfTheAgent() {
        GcReport report = GcReport.parse("jvm\t71\tok\t950\t\nhook\tcache\tfailed\t20\texit code 3\ncomplete\n");
        assertEquals(
                new GcReport(
                        List.of(
                                new GcReport.Collector("jvm", "71", "ok", 950, ""),
                                new GcReport.Collector("hook", "cache", "failed", 20, "exit code 3")),
                        true),
                report);
        assertEquals("hook cache failed", report.problem());
    }

    @Test
    void aReportWithoutItsLastLineIsIncomplete() {
        assertEquals("", GcReport.parse("jvm\t71\tskipped\t1\t\ncomplete\n").problem());
        assertEquals(
                "the guest did not finish before the timeout",
                GcReport.parse("jvm\t71\tok\t1\t\n").problem());
    }

    @Test
    void hostileOutputIsBoundedAndPrintable() {
        assertEquals(GcReport.NONE, GcReport.parse("jvm\t1\tok\t" + "9".repeat(30) + "\t\njvm\n\0"));
        List<GcReport.Collector> many =
                GcReport.parse("hook\t\033[2J\tok\t1\t\n".repeat(500)).collectors();
        assertEquals(64, many.size());
        assertEquals("?[2J", many.get(0).name());
    }
}
