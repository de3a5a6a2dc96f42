package dev.stardust.ops.node.member;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.Kind;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class OwedCopiesTest {
    private static final RingSnapshot PLAIN = RingSnapshot.first("a", 1, 2).with("b", 1);
    private static final RingSnapshot ZONED = PLAIN.storing(2, Map.of("a", "x"));
    private static final ClusterState ONE_AWAY = ClusterState.EMPTY.with(List.of(Kind.ALIVE.put("a", "boot")));
    private static final ClusterState ALL_ALIVE = ONE_AWAY.with(List.of(Kind.ALIVE.put("b", "boot")));

    private final OwedCopies owed = new OwedCopies();

    private int percent(RingSnapshot ring, ClusterState state) {
        return owed.standing(CopyEntry.due(ring, state).at(100, ""), ring, state)
                .percent();
    }

    @Test
    void aRestartedNodeReplicatesAgainOnlyWithZonesOrMoreCopies() {
        assertEquals(100, percent(PLAIN, ALL_ALIVE));
        assertEquals(0, percent(ZONED, ALL_ALIVE));
        assertEquals(0, percent(PLAIN.storing(3, Map.of()), ALL_ALIVE));
    }

    @Test
    void onlyAPassThatReachesAllHostsDeliversTheOwedCopies() {
        assertEquals(100, percent(ZONED, ONE_AWAY));
        owed.passBegins(CopyEntry.due(ZONED, ONE_AWAY), ONE_AWAY);
        assertEquals(0, percent(ZONED, ALL_ALIVE));
        owed.passBegins(CopyEntry.due(ZONED, ALL_ALIVE), ALL_ALIVE);
        assertEquals(100, percent(ZONED, ALL_ALIVE));
        owed.add();
        assertEquals(0, percent(ZONED, ALL_ALIVE));
    }
}
