package dev.stardust.ops.cli.move;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.resource.Vms.Round;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class MigrateCommandTest {
    private static Round round(int number, boolean isFinal) {
        return new Round(number, isFinal, 0, 0, 0, 0, 0, 0, 0, 0);
    }

    @Test
    void theFirstRoundOfTheNextVmIsNoPostCopy() {
        List<Round> rounds = List.of(round(1, false), round(2, true), round(1, false), round(2, true), round(3, false));
        assertEquals(
                List.of(4),
                IntStream.range(0, rounds.size())
                        .filter(i -> MigrateCommand.isPostCopy(rounds, i))
                        .boxed()
                        .toList());
    }
}
