package dev.stardust.cluster.ring;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.cluster.kv.FakeKvStore;
import java.util.Map;
import org.junit.jupiter.api.Test;

class RingMembershipTest {
    private final FakeKvStore kvStore = new FakeKvStore();
    private final RingMembership membership = new RingMembership(kvStore);

    private RingSnapshot join(String host, int weight) {
        return membership.join(host, weight, 2).toCompletableFuture().join();
    }

    @Test
    void firstHostCreatesRingAndOthersJoinIt() {
        assertEquals(1, join("a", 1).epoch());
        assertEquals(2, join("b", 3).epoch());
        RingSnapshot ring = RingSnapshot.fromJson(
                kvStore.now().get(RingSnapshot.KEY).orElseThrow().value());
        assertEquals(Map.of("a", 1, "b", 3), ring.members());
        assertEquals(2, ring.replication());
    }

    @Test
    void joiningAgainChangesNothing() {
        join("a", 1);
        assertEquals(1, join("a", 1).epoch());
        assertEquals(1, kvStore.now().revision());
    }

    @Test
    void concurrentChangeIsNotLost() {
        join("a", 1);
        kvStore.beforeNextCommit(() -> join("c", 1));
        RingSnapshot ring = join("b", 1);
        assertEquals(Map.of("a", 1, "b", 1, "c", 1), ring.members());
        assertEquals(3, ring.epoch());
    }
}
