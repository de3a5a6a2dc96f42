package dev.stardust.chaos.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.simulation.ZoneSimulation.Flaw;
import dev.stardust.chaos.simulation.ZoneSimulation.Result;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Runs a few histories. {@code stardust simulate} runs 1,000, and also finds the flaw that rarely does harm. */
class ZoneSimulationTest {
    @Test
    void losingAZoneLosesNoChunkAndStrandsNoVm() {
        List<Result> all = LongStream.rangeClosed(1, 15)
                .mapToObj(seed -> ZoneSimulation.run(seed, Flaw.NONE))
                .toList();
        assertEquals(
                List.of(), all.stream().filter(run -> !run.breach().isEmpty()).toList());
        assertTrue(all.stream().mapToInt(Result::refusals).sum() > all.size());
        assertTrue(all.stream().mapToInt(Result::restarted).sum() > all.size());
        assertTrue(all.stream().anyMatch(run -> run.departures() > 0 && run.trimmed() > 0));
        assertEquals(all.get(6), ZoneSimulation.run(7, Flaw.NONE));
    }

    @ParameterizedTest
    @CsvSource({"NO_RING_ZONES, loses a chunk", "NO_VOTER_SPREAD, is stranded", "NO_RESERVE, is stranded"})
    void eachProtectionIsNeeded(Flaw flaw, String harm) {
        String breach = ZoneSimulation.detect(flaw).orElseThrow().breach();
        assertTrue(breach.contains(harm), breach);
    }
}
