package dev.stardust.ops.cli.move;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.migration.core.RoundProgress;
import dev.stardust.ops.resource.Vms.Going;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

final class RoundProgressPrinterTest {
    private static Going at(int round, long done, long seconds) {
        RoundProgress soFar = new RoundProgress(round, done, 1000, seconds * 1_000_000);
        return new Going(round, soFar.percent(), soFar.leftMs(), null, null);
    }

    @Test
    void reportsLongRoundsEveryTenPercent() {
        StringWriter err = new StringWriter();
        Arrays.asList(null, at(1, 0, 1), at(1, 10, 1), at(1, 100, 10), at(1, 250, 20), at(1, 999, 80), at(2, 250, 1))
                .forEach(new RoundProgressPrinter(new PrintWriter(err)));
        assertEquals(
                List.of(
                        "round 1 is at 1 %, about 1m39s left",
                        "round 1 is at 25 %, about 1m0s left", "round 2 is at 25 %, about 3s left"),
                err.toString().lines().toList());
    }
}
