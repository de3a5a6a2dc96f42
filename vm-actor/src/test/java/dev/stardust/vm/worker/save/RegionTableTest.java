package dev.stardust.vm.worker.save;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Compares the region table with a model that has one entry per page. */
class RegionTableTest {
    private static final long PAGE = 4096;

    private record Page(String program, long uid, long address) {}

    private static Stream<Page> pages(Region range) {
        return LongStream.range(0, range.sizeBytes() / PAGE)
                .mapToObj(n -> new Page(range.name(), range.uid(), range.address() + n * PAGE));
    }

    private static Region range(long page, long count) {
        return new Region("a", page * PAGE, count * PAGE, 0600, 0, 0, 0);
    }

    @Test
    void randomOperationsMatchTheModel() {
        for (int seed = 0; seed < 100; seed++) {
            Random random = new Random(seed);
            RegionTable table = RegionTable.EMPTY;
            Map<Page, Integer> model = new HashMap<>();
            for (int step = 0; step < 100; step++) {
                Region range = new Region(
                        "p" + random.nextInt(2),
                        random.nextInt(1, 40) * PAGE,
                        random.nextInt(1, 9) * PAGE,
                        random.nextBoolean() ? 0600 : 0640,
                        random.nextInt(2),
                        0,
                        step);
                int choice = random.nextInt(5);
                if (choice < 3) {
                    table = table.mark(range);
                    pages(range).forEach(page -> model.put(page, range.mode()));
                } else if (choice == 3) {
                    table = table.unmark(range);
                    pages(range).forEach(model::remove);
                } else {
                    table = table.compact();
                    long starts = model.keySet().stream()
                            .filter(page -> !model.get(page)
                                    .equals(model.get(new Page(page.program(), page.uid(), page.address() - PAGE))))
                            .count();
                    assertEquals(starts, table.list().size(), "seed " + seed);
                }
                Map<Page, Integer> actual = new HashMap<>();
                table.list().forEach(entry -> pages(entry).forEach(page -> assertNull(actual.put(page, entry.mode()))));
                assertEquals(model, actual, "seed " + seed);
            }
        }
    }

    @Test
    void aFullTableTakesOnlyRangesThatMerge() {
        RegionTable full = RegionTable.of(LongStream.rangeClosed(1, RegionTable.MAX_ENTRIES)
                .mapToObj(n -> range(10 * n, 3))
                .toList());
        assertThrows(RegionTable.FullException.class, () -> full.mark(range(1, 1)));
        assertThrows(RegionTable.FullException.class, () -> full.unmark(range(11, 1)));
        assertEquals(range(10, 4), full.mark(range(13, 1)).list().get(0));
    }

    @Test
    void aListOfFilesKeepsTheRangesAndUpdatesTheirTimes() {
        Region file = new Region("file", 0, 5, 0644, 1, 2, 3);
        RegionTable table =
                RegionTable.EMPTY.mark(range(1, 1)).withFiles(List.of(file, new Region("a", 1, 0, 0, 0, 0, 77)));
        assertEquals(List.of(new Region("a", PAGE, PAGE, 0600, 0, 0, 77), file), table.list());
        assertEquals(1, table.withFiles(List.of()).list().size());
    }
}
