package dev.stardust.cluster.membership;

import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.kv.FakeKvStore;
import java.net.InetAddress;
import java.net.ServerSocket;
import org.apache.pekko.actor.ExtendedActorSystem;
import org.apache.pekko.actor.Props;
import org.apache.pekko.actor.SystemGuardian;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class StuckEndTest {
    @Test
    void stuckActorSystemReleasesItsPort() throws Exception {
        FakeKvStore kvStore = new FakeKvStore();
        int port;
        try (ServerSocket free = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            port = free.getLocalPort();
        }
        TalkingNode.enter(kvStore, "a", port);
        ExtendedActorSystem stuck;
        try (ClusterNode<Void> node = TalkingNode.start(kvStore, "a", port, answer -> {})) {
            stuck = (ExtendedActorSystem) node.classicSystem();
            // Like Artery, this hook keeps the system's actors alive until it reports that it is done.
            stuck.systemGuardian()
                    .tell(
                            SystemGuardian.RegisterTerminationHook$.MODULE$,
                            stuck.systemActorOf(Props.empty(), "never-done"));
        }

        assertTrue(stuck.whenTerminated().isCompleted());
        TalkingNode.start(kvStore, "a", port, answer -> {}).close();
    }
}
