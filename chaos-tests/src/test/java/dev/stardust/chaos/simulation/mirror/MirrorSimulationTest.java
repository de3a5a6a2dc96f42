package dev.stardust.chaos.simulation.mirror;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class MirrorSimulationTest {
    @Test
    void noAcknowledgedWriteIsLostAndTheCopiesAreRepaired() {
        List<MirrorSimulation.Result> all = LongStream.rangeClosed(1, 100)
                .mapToObj(seed -> MirrorSimulation.run(seed, MirrorFlaw.NONE))
                .toList();

        assertEquals(
                List.of(), all.stream().filter(run -> !run.breach().isEmpty()).toList());
        assertTrue(all.stream().mapToInt(MirrorSimulation.Result::flushes).sum() > 10 * all.size());
        assertTrue(all.stream().mapToInt(MirrorSimulation.Result::promotions).sum() > 3 * all.size());
    }

    @Test
    void aSeedRepeatsItsHistory() {
        assertEquals(MirrorSimulation.run(7, MirrorFlaw.NONE), MirrorSimulation.run(7, MirrorFlaw.NONE));
    }

    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "NONE")
    @Tag("soak")
    void aViolationOfASafetyRuleIsFound(MirrorFlaw flaw) {
        assertTrue(MirrorSimulation.detect(flaw).isPresent());
    }
}
