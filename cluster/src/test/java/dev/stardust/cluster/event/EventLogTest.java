package dev.stardust.cluster.event;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EventLogTest {
    @TempDir
    Path directory;

    private EventLog open() throws IOException {
        return new EventLog(directory.resolve("events.log"), () -> 7);
    }

    @Test
    void eventsSurviveRestartAndIncompleteLine() throws IOException {
        try (EventLog log = open()) {
            log.add("vm", "a", "one:\n\033[2J\n\n  next\n", "ann");
        }
        Files.writeString(directory.resolve("events.log"), "{\"number\":2,\"at", StandardOpenOption.APPEND);
        try (EventLog log = open()) {
            log.add("vm", "a", "two");
        }
        try (EventLog log = open()) {
            assertEquals(
                    List.of(
                            new ClusterEvent(1, 7, "vm", "a", "one:  [2J; next", "ann", null, null),
                            new ClusterEvent(2, 7, "vm", "a", "two", "", null, null)),
                    log.after(0));
        }
    }

    @Test
    void onlyTheLatestAreKept() {
        try (EventLog log = EventLog.inMemory()) {
            IntStream.range(0, EventLog.KEPT + 3).forEach(i -> log.add("vm", "a", "x"));
            assertEquals(4, log.after(0).get(0).number());
            assertEquals(1, log.after(log.last() - 1).size());
        }
    }
}
