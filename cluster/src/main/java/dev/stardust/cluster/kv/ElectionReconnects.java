package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.RaftServerRpcWithProxy;

/**
 * Replaces the connections to the other voters while no leader is known. After a long outage, gRPC waits for up to two
 * minutes before it connects again, and TCP as long before it retransmits on a connection that has gone silent. Ratis
 * shortens neither wait for the requests of an election. Not thread-safe.
 */
final class ElectionReconnects {
    /** Leaves a new connection the time for its handshake and for several elections. */
    private static final int ELECTION_TIMEOUTS = 5;

    private final RaftServerSupervisor host;
    private final long periodNs;
    private long sinceNs = System.nanoTime();

    ElectionReconnects(RaftServerSupervisor host, long electionTimeoutMs) {
        this.host = host;
        periodNs = TimeUnit.MILLISECONDS.toNanos(ELECTION_TIMEOUTS * electionTimeoutMs);
    }

    /** Call every second. */
    void tick(long nowNs) {
        if (host.leader().isPresent()) {
            sinceNs = nowNs;
        } else if (nowNs - sinceNs >= periodNs) {
            sinceNs = nowNs;
            host.division().ifPresent(this::reconnect);
        }
    }

    private void reconnect(RaftServer.Division division) {
        var rpc = (RaftServerRpcWithProxy<?, ?>) division.getRaftServer().getServerRpc();
        for (RaftPeer voter : RaftMembers.Membership.of(division.getRaftConf()).voters()) {
            if (!voter.getId().equals(host.selfId())) {
                // Closing a connection to a silent host takes 3 s.
                Background.shared().run("kv-reset", () -> rpc.getProxies().resetProxy(voter.getId()));
            }
        }
    }
}
