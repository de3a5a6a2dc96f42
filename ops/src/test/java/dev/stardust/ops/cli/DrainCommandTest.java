package dev.stardust.ops.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.resource.Nodes.Drain;
import dev.stardust.ops.resource.Nodes.Leaving;
import java.util.List;
import org.junit.jupiter.api.Test;

class DrainCommandTest {
    @Test
    void aVmThatMovedBetweenTwoLooksIsToldAndNoOther() {
        Leaving waiting = new Leaving("waiting", "queued", "b", "");
        Drain before = new Drain(
                "a",
                null,
                List.of(new Leaving("told", "moving", "b", ""), new Leaving("quick", "queued", "b", ""), waiting));

        assertEquals(List.of("quick"), DrainCommand.goneUnseen(before, new Drain("a", null, List.of(waiting))));
    }
}
