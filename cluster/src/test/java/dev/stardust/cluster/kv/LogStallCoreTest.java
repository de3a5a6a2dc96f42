package dev.stardust.cluster.kv;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.LogStallCore.Effect;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class LogStallCoreTest {
    private static final long MS = 1_000_000;
    private static final Map<String, Long> AHEAD = Map.of("b", 8L, "c", 9L);

    private final LogStallCore core = new LogStallCore(2_000);

    private Optional<Effect> at(long ms, long term, long synced, Map<String, Long> others) {
        return core.tick(ms * MS, Optional.of(new LogStallCore.Log(term, synced, others)));
    }

    @Test
    void stalledLeaderTransfersToBestVoterThenStepsDown() {
        assertEquals(Optional.empty(), at(0, 1, 7, AHEAD));
        assertEquals(Optional.empty(), at(1_999, 1, 7, AHEAD));
        assertEquals(Optional.of(new Effect.HandOver("c")), at(2_000, 1, 7, AHEAD));
        assertEquals(Optional.empty(), at(2_999, 1, 7, AHEAD));
        assertEquals(Optional.of(new Effect.StepDown()), at(3_000, 1, 7, AHEAD));
    }

    @Test
    void progressOrNewTermRestartsTheTimer() {
        at(0, 1, 6, AHEAD);
        assertEquals(Optional.empty(), at(2_000, 1, 7, AHEAD));
        assertEquals(Optional.empty(), at(4_000, 2, 7, AHEAD));
        assertEquals(Optional.empty(), core.tick(6_000 * MS, Optional.empty()));
    }

    @Test
    void staysLeaderUnlessAMajorityIsAhead() {
        long ms = 0;
        for (Map<String, Long> others : List.of(
                Map.<String, Long>of(), Map.of("b", 9L), Map.of("b", 9L, "c", 7L), Map.of("b", 9L, "c", 9L, "d", 2L))) {
            at(ms, 1, 7, others);
            ms += 60_000;
            assertEquals(Optional.empty(), at(ms, 1, 7, others), others.toString());
        }
    }
}
