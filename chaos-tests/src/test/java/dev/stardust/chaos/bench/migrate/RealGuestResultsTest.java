package dev.stardust.chaos.bench.migrate;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chaos.bench.migrate.Move.Phase;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.resource.Vms.Migration;
import dev.stardust.ops.resource.Vms.Round;
import java.util.List;
import org.junit.jupiter.api.Test;

class RealGuestResultsTest {
    private final RealGuestResults results = new RealGuestResults();

    @Test
    void eachFigureIsComparedWithTheSettingThatIsBestAtIt() {
        results.add(Row.RETURN, "plain", move(10, 1000, 200));
        results.add(Row.RETURN, "zstd", move(20, 300, 100));
        results.add(Row.RETURN, RealGuestResults.STARDUST, move(9, 30, 130));
        assertEquals(
                List.of(
                        "1 Gbit/s, return: total s|9.0|10.0|plain|0.90|0.8|NO",
                        "1 Gbit/s, return: wire MB|30.0|300.0|zstd|0.10|0.8|yes",
                        "1 Gbit/s, return: pause ms|130.0|100.0|zstd|+30|+30|yes"),
                cells(results.comparison()));
    }

    @Test
    void aRowThatLacksOneSideIsNotCompared() {
        results.add(Row.FIRST, RealGuestResults.STARDUST, move(1, 1, 1));
        results.add(Row.CLONE, "plain", move(1, 1, 1));
        assertEquals(List.of(), cells(results.comparison()));
    }

    @Test
    void thePhasesAddUpToTheWholeMigration() {
        List<Round> rounds = List.of(
                new Round(1, false, 100, 5000, 0, 0, 0, 0, 7, 600),
                new Round(2, false, 10, 500, 0, 0, 0, 0, 2, 60),
                new Round(3, false, 5, 200, 0, 0, 0, 0, 1, 30),
                new Round(4, true, 1, 50, 0, 0, 0, 0, 0, 10));
        assertEquals(
                List.of(
                        new Phase("first round: 100 pages, 7 disk blocks", 600, 5000),
                        new Phase("later rounds: 2 rounds, 15 pages, 3 disk blocks", 90, 700),
                        new Phase("final round: 1 pages, 0 disk blocks", 10, 50),
                        new Phase("before and after the rounds", 300, 250)),
                LinkedNodes.phases(new Migration("db", "b", "done", 900, 0, rounds, 6000, 0, 0, null), 1000));
    }

    private static Move move(int seconds, int megabytes, double pauseMs) {
        return new Move(new LinkMeter.Cost(seconds * 1000L, megabytes * 1_000_000L, 0), pauseMs, List.of());
    }

    private static List<String> cells(ReportTable table) {
        return table.toString()
                .lines()
                .skip(2)
                .map(line -> line.replaceAll(" *\\| *", "|").replaceAll("^\\||\\|$", ""))
                .toList();
    }
}
