package dev.stardust.chaos.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.EnumSet;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class SimulationTest {
    @Test
    void invariantsHoldInHistoriesWithHostFailures() {
        List<SimulationRun> all = LongStream.rangeClosed(1, 40)
                .mapToObj(seed -> SimulationRun.of(seed, Bug.NONE))
                .toList();
        assertEquals(
                List.of(),
                all.stream().filter(history -> !history.breach().isEmpty()).toList());
        assertTrue(all.stream().mapToInt(SimulationRun::failovers).sum() > all.size());
        assertTrue(all.stream().mapToInt(SimulationRun::departures).sum() > all.size());
        assertTrue(all.stream().mapToInt(SimulationRun::copies).sum() > all.size());
    }

    @Test
    void aSeedRepeatsItsHistory() {
        assertEquals(SimulationRun.of(7, Bug.NONE), SimulationRun.of(7, Bug.NONE));
    }

    @Test
    @Tag("soak")
    void eachPlantedBugIsFound() {
        for (Bug bug : EnumSet.complementOf(EnumSet.of(Bug.NONE))) {
            assertTrue(SimulateCommand.finds(bug).isPresent(), bug::name);
        }
    }

    @Test
    void aShardThatIsDeletedTooEarlyShowsAsALostChunk() {
        String breach = SimulateCommand.finds(Bug.EARLY_DELETE).orElseThrow().breach();
        assertTrue(breach.matches(".* a chunk of shard \\d+ is lost"), breach);
    }
}
