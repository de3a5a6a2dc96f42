package dev.stardust.cluster.registry;

import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.protocol.RaftPeer;

/** Tells soon whether a majority of the voters can be reached at all, with or without a leader. For any thread. */
final class MajorityCheck {
    /** A leader that works confirms a read well within this; then nobody is knocked at. */
    private static final long READ_MS = 200;

    /** Long enough for a first packet that was lost to be sent again. */
    private static final long KNOCK_MS = 1_800;

    /** Requests that come in a burst share an answer. */
    private static final long GOOD_FOR_NS = TimeUnit.MILLISECONDS.toNanos(200);

    private final RaftHost host;
    private final RaftCaller caller;
    private volatile long reachedUntilNs = System.nanoTime();

    MajorityCheck(RaftHost host, RaftCaller caller) {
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
                .map(RaftPeer::getAddress)
                .toList();
        // None are known while the server starts anew, which says nothing of the others.
        if (others.isEmpty()) {
            return true;
        }
        int needed = voters.size() / 2 + 1 - (voters.size() - others.size());
        // A leader answers its own reads without a word to others while it has committed nothing new.
        boolean leads = host.leader().equals(Optional.of(host.selfId()));
        boolean reached = leads ? Knock.isAnswered(others, needed, KNOCK_MS) : readsOrKnocks(others, needed);
        if (reached) {
            reachedUntilNs = System.nanoTime() + GOOD_FOR_NS;
        }
        return reached;
    }

    private boolean readsOrKnocks(List<String> others, int needed) {
        // With the time of a whole attempt: one that runs out drops the connection that other calls are on.
        CompletableFuture<Boolean> read = caller.read(RaftProperty.ATTEMPT_MS, "looking for a majority")
                .handle((answer, failure) -> failure == null);
        return read.copy()
                        .completeOnTimeout(false, READ_MS, TimeUnit.MILLISECONDS)
                        .join()
                || Knock.isAnswered(others, needed, KNOCK_MS)
                || read.getNow(false);
    }
}
