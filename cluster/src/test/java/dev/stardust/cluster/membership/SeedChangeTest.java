package dev.stardust.cluster.membership;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.registry.FakeRegistry;
import dev.stardust.cluster.registry.LeaseKeeper;
import dev.stardust.cluster.registry.Op;
import java.net.InetAddress;
import java.net.ServerSocket;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class SeedChangeTest {
    @Test
    void waitingNodeFoundsClusterOnceItIsTheOldest() throws Exception {
        FakeRegistry registry = new FakeRegistry();
        int[] ports = new int[2];
        try (ServerSocket one = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                ServerSocket two = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            ports[0] = one.getLocalPort();
            ports[1] = two.getLocalPort();
        }
        TalkingNode.enter(registry, "older", ports[0]);
        TalkingNode.enter(registry, "a", ports[1]);
        try (ClusterNode<Void> a = TalkingNode.start(registry, "a", ports[1], answer -> {})) {
            assertEquals(0, TalkingNode.up(a));
            TalkingNode.commit(registry, new Op.LeaseEnd(LeaseKeeper.leaseOf("older"), "not renewed"));
            eventually(() -> assertTrue(TalkingNode.up(a) != 0));
            assertEquals(1, a.starts());
        }
    }
}
