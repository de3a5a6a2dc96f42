package dev.stardust.ops.node;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.resource.Clusters;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.Test;

class ClusterRecoveryTest {
    private static Peers.Peer host(String name, long generation, long revision) {
        return new Peers.Peer(name, "", new Clusters.Standing(name, "c", generation, revision, false, false));
    }

    private static String source(Peers.Peer self, Peers.Peer... others) {
        return ClusterRecovery.ahead(self.standing(), List.of(others))
                .orElse(self)
                .host();
    }

    @Test
    void prefersTheLatestGenerationOverAHigherRevision() {
        assertEquals("recovered", source(host("self", 0, 900), host("old", 0, 950), host("recovered", 7, 3)));
        assertEquals("self", source(host("self", 7, 3), host("old", 0, 950)));
    }

    @Test
    void prefersTheHighestRevisionWithinAGeneration() {
        assertEquals("far", source(host("self", 7, 3), host("far", 7, 9), host("near", 7, 4)));
        assertEquals("self", source(host("self", 7, 3), host("same", 7, 3)));
    }

    @Test
    void theNewGenerationIsTheHighestEvenIfTheClockIsBehind() {
        Instant now = Instant.ofEpochSecond(100);
        assertEquals(100, ClusterRecovery.nextGeneration(0, List.of(host("a", 7, 1)), now));
        assertEquals(501, ClusterRecovery.nextGeneration(0, List.of(host("a", 500, 1)), now));
        assertEquals(601, ClusterRecovery.nextGeneration(600, List.of(host("a", 500, 1)), now));
    }
}
