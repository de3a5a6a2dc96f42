package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.node.SwitchOrder.Move;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

class SwitchOrderTest {
    private static final int HOSTS = 4;

    /** Earlier runs may have stopped at any step, and hosts may have been down for any part of them. */
    @Test
    void allHostsReachTlsFromAnyStagesWithoutLosingConnectivity() {
        TlsStage[] all = TlsStage.values();
        for (int start = 0; start < 1 << (2 * HOSTS); start++) {
            Map<String, TlsStage> stages = new TreeMap<>();
            for (int host = 0; host < HOSTS; host++) {
                stages.put("host-" + host, all[(start >> (2 * host)) & 3]);
            }
            for (Optional<Move> next = SwitchOrder.next(stages); next.isPresent(); next = SwitchOrder.next(stages)) {
                Move move = next.get();
                String step = stages + " " + move;
                boolean together = areTogether(stages);
                assertEquals(!together, move.late(), step);
                assertTrue(stages.put(move.host(), move.to()).isBefore(move.to()), step);
                assertTrue(!together || areTogether(stages), step);
            }
            assertEquals(Set.of(TlsStage.REQUIRES), Set.copyOf(stages.values()));
        }
    }

    @Test
    void aHostThatIsAloneOrWasLeftBehindTakesOneStep() {
        assertEquals(
                Optional.of(new Move("a", TlsStage.REQUIRES, false)), SwitchOrder.next(Map.of("a", TlsStage.PLAIN)));
        assertEquals(
                Optional.of(new Move("a", TlsStage.REQUIRES, true)),
                SwitchOrder.next(Map.of("a", TlsStage.PLAIN, "b", TlsStage.REQUIRES)));
    }

    /** Returns whether every host accepts connections from every other host. */
    private static boolean areTogether(Map<String, TlsStage> stages) {
        return stages.values().stream().allMatch(from -> stages.values().stream()
                .allMatch(to -> from.dialsTls() ? to != TlsStage.PLAIN : to.takesPlainText()));
    }
}
