package dev.stardust.ops.cli.cluster;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.resource.Upkeep.Event;
import org.junit.jupiter.api.Test;

final class EventsCommandTest {
    private static final String TIME = "2026-01-02T03:04:05Z";

    @Test
    void onlyTheLineOfAnEarlierVmHasANote() {
        String line = TIME + "  a  vm web running";
        assertEquals(line, EventsCommand.line(new Event(TIME, "a", "vm", "web", "running", "", "new", null)));
        assertEquals(
                line + " (earlier VM)",
                EventsCommand.line(new Event(TIME, "a", "vm", "web", "running", "", "old", true)));
    }
}
