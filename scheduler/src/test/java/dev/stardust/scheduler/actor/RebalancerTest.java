package dev.stardust.scheduler.actor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.registry.Op;
import dev.stardust.migration.core.Attempt;
import dev.stardust.scheduler.TestCluster;
import dev.stardust.vm.catalog.ArrivalEntry;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.MoveEntry;
import dev.stardust.vm.catalog.Placement;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class RebalancerTest {
    private final TestCluster cluster = new TestCluster()
            .host("a", 2, 1024)
            .host("b", 2, 1024)
            .host("c", 2, 1024)
            .vm("x", "a", 64)
            .vm("y", "c", 64);

    @Test
    void aMoveOccupiesOnlyItsTwoHosts() {
        assertEquals(Set.of(), Rebalancer.busyHosts(cluster.picture()));
        cluster.write(new MoveEntry("m", "b", null).reserve("x").toArray(Op[]::new));
        assertEquals(Set.of("a", "b"), Rebalancer.busyHosts(cluster.picture()));
    }

    @Test
    void onlyAnAutomaticMoveKeepsAVmInPlaceForAnHour() {
        Move move = new Move(new Attempt("m", "x", "a", "b", 1), "for a reason", null, null);
        assertFalse(hasMovedRecently(move.plan(cluster.picture())));
        cluster.write(Kind.PLACEMENTS.put("x", new Placement("a", 1)), Kind.BOOKINGS.delete("x"));
        assertTrue(hasMovedRecently(new RebalanceMove(move).plan(cluster.picture())));
        long longAgoMs = System.currentTimeMillis() - TimeUnit.MINUTES.toMillis(61);
        cluster.write(Kind.ARRIVALS.put("x", new ArrivalEntry(2, "", null, longAgoMs, null, null)));
        assertFalse(Rebalancer.hasMovedRecently(cluster.picture(), "x"));
    }

    private boolean hasMovedRecently(WishPlan move) {
        cluster.write(move.change().then().toArray(Op[]::new)).write(Kind.PLACEMENTS.put("x", new Placement("b", 2)));
        return Rebalancer.hasMovedRecently(cluster.picture(), "x");
    }
}
