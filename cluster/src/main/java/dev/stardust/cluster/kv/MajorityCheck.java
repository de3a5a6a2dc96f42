package dev.stardust.cluster.kv;

import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftPeer;

/** Quickly checks whether a majority of the Raft voters is reachable, even if there is no leader. Thread-safe. */
final class MajorityCheck {
    /** A healthy leader confirms a read well within this time, and then no probes are needed. */
    private static final long READ_MS = 200;

    /** Long enough for a lost first packet to be retransmitted. */
    private static final long PROBE_TIMEOUT_MS = 1_800;

    /** A burst of requests shares one result. */
    private static final long CACHE_NS = TimeUnit.MILLISECONDS.toNanos(200);

    private final RaftServerSupervisor host;
    private final LeaderClient caller;
    private volatile long reachedUntilNs = System.nanoTime();

    MajorityCheck(RaftServerSupervisor host, LeaderClient caller) {
        this.host = host;
        this.caller = caller;
    }

    boolean isReached() {
        if (System.nanoTime() - reachedUntilNs < 0) {
            return true;
        }
        List<RaftPeer> voters = host.configuration()
                .map(now -> RaftMembers.Membership.of(now).voters())
                .orElse(List.of());
        List<String> others = voters.stream()
                .filter(peer -> !peer.getId().equals(host.selfId()))
                .map(host::addressOf)
                .toList();
        // No voters are known while the server restarts, which does not mean that they are unreachable.
        if (others.isEmpty()) {
            return true;
        }
        int needed = voters.size() / 2 + 1 - (voters.size() - others.size());
        // A leader that has committed nothing new serves its own reads without contacting the others.
        boolean leads = host.leader().equals(Optional.of(host.selfId()));
        boolean reached =
                leads ? ReachabilityProbe.isAnswered(others, needed, PROBE_TIMEOUT_MS) : readOrProbe(others, needed);
        if (reached) {
            reachedUntilNs = System.nanoTime() + CACHE_NS;
        }
        return reached;
    }

    private boolean readOrProbe(List<String> others, int needed) {
        // Use the full attempt timeout, because a timed-out attempt drops the connection that other calls share.
        CompletableFuture<Boolean> read = caller.read(RatisConfig.ATTEMPT_MS, "checking for a majority")
                .handle((answer, failure) -> failure == null);
        return read.copy()
                        .completeOnTimeout(false, READ_MS, TimeUnit.MILLISECONDS)
                        .join()
                || ReachabilityProbe.isAnswered(others, needed, PROBE_TIMEOUT_MS)
                || read.getNow(false);
    }
}
