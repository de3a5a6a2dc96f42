package dev.stardust.chaos.bench;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.ToolException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TraceReplayTest {
    @Test
    void rebalancingRemovesMostOverloadsOfAGeneratedTrace() {
        Random random = new Random(1);
        List<int[]> loads = IntStream.range(0, 100)
                .mapToObj(vm -> random.ints(100, 0, vm % 10 < 2 ? 90 : 20).toArray())
                .toList();
        TraceReplay.Result fixed = new TraceReplay(loads, 10, 4).run(false);
        TraceReplay.Result moving = new TraceReplay(loads, 10, 4).run(true);
        assertTrue(fixed.overloaded() > 100 && moving.overloaded() < fixed.overloaded() / 4, fixed + " " + moving);
        assertTrue(moving.moves() < 15, moving::toString);
    }

    @Test
    void readsWindowsFilesAndNamesTheInvalidLine(@TempDir Path dir) throws IOException {
        Path file = Files.writeString(dir.resolve("trace.csv"), "\uFEFF1, 2\r\n100,0\r\n\r\n");
        assertEquals(100, TraceReplay.read(file).get(1)[0]);
        for (String line : List.of("1", "1,101", "1;2", "a,b")) {
            Files.writeString(file, "1,2\n" + line);
            assertTrue(assertThrows(ToolException.class, () -> TraceReplay.read(file))
                    .getMessage()
                    .startsWith("line 2"));
        }
    }
}
