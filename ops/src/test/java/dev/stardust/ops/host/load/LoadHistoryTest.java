package dev.stardust.ops.host.load;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.ops.host.load.LoadHistory.Point;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LoadHistoryTest {
    private static final long START_S = 1_800_000_000;
    private static final String GOLDEN =
            """
            load-history 1 crc32c=4b372c50 bytes=84
            {"series":{"a/1":{"samples":[[1800000000,7,1,2,3]],"means":[[1800000000,7,1,2,3]]}}}""";

    @TempDir
    Path data;

    private final LoadHistory history = new LoadHistory();

    private static Point point(long afterS, int cpu) {
        return new Point(START_S + afterS, cpu, 1, 2, 3);
    }

    @Test
    void keepsAnHourOfSamplesAndADayOfMeans() {
        long lastS = 2L * LoadHistory.DAY_S - LoadHistory.STEP_S;
        for (long s = 0; s <= lastS; s += LoadHistory.STEP_S) {
            history.expire(START_S + s);
            history.add("a", point(s, s % 20 == 0 ? 100 : 300));
        }
        assertEquals(361, history.read("a", LoadHistory.HOUR_S, START_S + lastS).size());
        List<Point> day = history.read("a", 2 * LoadHistory.DAY_S, START_S + lastS);
        assertEquals(289, day.size());
        assertEquals(Set.of(200), day.stream().map(Point::cpu).collect(Collectors.toSet()));
    }

    @Test
    void aFullHistoryReplacesOnlyVmsThatNoLongerRun() {
        for (int vm = 0; vm < LoadHistory.MAX_SERIES; vm++) {
            history.add("vm-" + vm, point(0, 1));
        }
        history.add("early", point(10, 1));
        history.add("vm-0", point(60, 1));
        history.add("late", point(60, 1));
        Map.of("early", 0, "vm-0", 2, "vm-1", 0, "vm-2", 1, "late", 1)
                .forEach((vm, points) ->
                        assertEquals(points, history.read(vm, 100, START_S + 60).size(), vm));
    }

    @Test
    void aClockThatIsSetBackKeepsThePointsInOrder() {
        Stream.of(0, 900, 10).forEach(s -> history.add("a", point(s, s)));
        assertEquals(List.of(point(0, 0), point(10, 10)), history.read("a", LoadHistory.HOUR_S, START_S));
        assertEquals(List.of(point(10, 5)), history.read("a", LoadHistory.DAY_S, START_S));
    }

    @Test
    void theFileIsStableAndDamageIsNoticed() throws IOException {
        Path file = data.resolve("history.json");
        history.add("a/1", point(0, 7));
        history.save(file);
        assertEquals(GOLDEN, Files.readString(file));
        LoadHistory loaded = new LoadHistory();
        loaded.load(file);
        assertEquals(List.of(point(0, 7)), loaded.read("a/1", LoadHistory.DAY_S, START_S));

        Files.writeString(file, GOLDEN.replace(",7,", ",8,"));
        assertThrows(IOException.class, () -> new LoadHistory().load(file));
    }
}
