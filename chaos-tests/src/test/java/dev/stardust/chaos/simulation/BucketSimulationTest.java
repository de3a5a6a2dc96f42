package dev.stardust.chaos.simulation;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.chaos.simulation.BucketSimulation.Flaw;
import dev.stardust.chaos.simulation.BucketSimulation.Result;
import java.util.EnumSet;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

class BucketSimulationTest {
    @Test
    void garbageCollectionLosesNoEvictedChunkAndNoBackup() {
        List<Result> runs = LongStream.rangeClosed(1, 40)
                .mapToObj(seed -> BucketSimulation.run(seed, Flaw.NONE))
                .toList();
        runs.forEach(run -> assertEquals("", run.breach(), "seed " + run.seed()));
        assertTrue(runs.stream().anyMatch(run -> run.evictions() > 0 && run.condemnations() > 0 && run.backups() > 0));
        assertEquals(runs.get(0), BucketSimulation.run(1, Flaw.NONE));
    }

    @Test
    @Tag("soak")
    void eachMissingSafeguardIsDetected() {
        for (Flaw flaw : EnumSet.complementOf(EnumSet.of(Flaw.NONE))) {
            assertTrue(BucketSimulation.detect(flaw).isPresent(), flaw.name());
        }
    }
}
