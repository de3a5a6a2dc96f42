package dev.stardust.cluster.membership;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.FakeKvStore;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.Op;
import java.net.InetAddress;
import java.net.ServerSocket;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class SeedChangeTest {
    @Test
    void waitingNodeFoundsClusterOnceItIsTheOldest() throws Exception {
        FakeKvStore kvStore = new FakeKvStore();
        int[] ports = new int[2];
        try (ServerSocket one = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
                ServerSocket two = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            ports[0] = one.getLocalPort();
            ports[1] = two.getLocalPort();
        }
        TalkingNode.enter(kvStore, "older", ports[0]);
        TalkingNode.enter(kvStore, "a", ports[1]);
        try (ClusterNode<Void> a = TalkingNode.start(kvStore, "a", ports[1], answer -> {})) {
            assertEquals(0, TalkingNode.up(a));
            TalkingNode.commit(kvStore, new Op.LeaseEnd(LeaseKeeper.leaseOf("older"), "not renewed"));
            eventually(() -> assertTrue(TalkingNode.up(a) != 0));
            assertEquals(1, a.starts());
        }
    }
}
