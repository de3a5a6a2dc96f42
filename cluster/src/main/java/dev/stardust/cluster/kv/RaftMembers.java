package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.apache.ratis.proto.RaftProtos.RaftPeerRole;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.server.RaftConfiguration;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Changes the Raft membership of voters and non-voting listeners. It changes one peer at a time by compare-and-set, and
 * retries until the change is in effect.
 */
final class RaftMembers {
    private static final Logger LOG = LoggerFactory.getLogger(RaftMembers.class);

    /** Voters and listeners. */
    record Membership(List<RaftPeer> voters, List<RaftPeer> listeners) {
        static Membership of(RaftConfiguration conf) {
            return new Membership(
                    List.copyOf(conf.getCurrentPeers(RaftPeerRole.FOLLOWER)),
                    List.copyOf(conf.getCurrentPeers(RaftPeerRole.LISTENER)));
        }

        Membership with(RaftPeer peer, int maxVoters) {
            if (contains(voters, peer) || contains(listeners, peer)) {
                return this;
            }
            return voters.size() < maxVoters
                    ? new Membership(plus(voters, peer), listeners)
                    : new Membership(voters, plus(listeners, peer));
        }

        Membership without(String peerId) {
            return new Membership(minus(voters, peerId), minus(listeners, peerId));
        }

        /** Returns the membership with the first of the {@code fit} listeners promoted, if there are too few voters. */
        Membership promoting(Collection<String> fit, int maxVoters) {
            return listeners.stream()
                    .filter(peer -> voters.size() < maxVoters
                            && fit.contains(peer.getId().toString()))
                    .findFirst()
                    .map(peer -> without(peer.getId().toString()).with(peer, maxVoters))
                    .orElse(this);
        }

        /**
         * Returns the membership with this voter demoted to a listener, if one of the {@code fit} listeners can replace
         * it.
         */
        Membership replacing(String peerId, Collection<String> fit) {
            Membership next = without(peerId).promoting(fit, voters.size());
            return next.voters.size() < voters.size() || !votes(peerId)
                    ? this
                    : new Membership(
                            next.voters,
                            Stream.concat(
                                            next.listeners.stream(),
                                            voters.stream().filter(peer -> peer.getId()
                                                    .toString()
                                                    .equals(peerId)))
                                    .toList());
        }

        boolean votes(String peerId) {
            return named(voters, peerId);
        }

        /** Whether the peer is a voter or a listener. */
        boolean has(String peerId) {
            return votes(peerId) || named(listeners, peerId);
        }

        private static boolean named(List<RaftPeer> peers, String peerId) {
            return peers.stream().anyMatch(p -> p.getId().toString().equals(peerId));
        }

        private static boolean contains(Collection<RaftPeer> peers, RaftPeer peer) {
            return peers.stream().anyMatch(p -> p.getId().equals(peer.getId()));
        }

        private static List<RaftPeer> plus(List<RaftPeer> peers, RaftPeer peer) {
            List<RaftPeer> more = new ArrayList<>(peers);
            more.add(peer);
            return more;
        }

        private static List<RaftPeer> minus(List<RaftPeer> peers, String peerId) {
            return peers.stream()
                    .filter(p -> !p.getId().toString().equals(peerId))
                    .toList();
        }
    }

    private final RaftServerSupervisor host;
    private final LeaderClient caller;

    RaftMembers(RaftServerSupervisor host, LeaderClient caller) {
        this.host = host;
        this.caller = caller;
    }

    /** Runs in the background, because Ratis's membership calls block. */
    CompletableFuture<Membership> change(UnaryOperator<Membership> wanted, long deadlineMs, String what) {

        return CompletableFuture.supplyAsync(
                () -> changeBlocking(wanted, deadlineMs, what),
                Background.shared().executor("kv-members"));
    }

    private Membership changeBlocking(UnaryOperator<Membership> wanted, long deadlineMs, String what) {
        Retry retry =
                RetryPolicy.everyMs(200).within(Duration.ofMillis(deadlineMs)).start();
        Exception last = null;
        do {
            try {
                RaftConfiguration conf =
                        host.configuration().orElseThrow(() -> new IOException("the Raft server has not started"));
                Membership now = Membership.of(conf);
                Membership next = wanted.apply(now);
                if (next.equals(now) && conf.getPreviousPeers().isEmpty()) {
                    return now;
                }
                if (!next.has(host.selfId().toString())) {
                    // In Ratis 3.3, a leader that removes itself deadlocks with a write that arrives meanwhile.
                    // Any one of the other voters may be down.
                    next.voters().stream().filter(now.voters()::contains).forEach(host::transferLeadership);
                }
                RaftClientReply reply = caller.setConfiguration(SetConfigurationRequest.Arguments.newBuilder()
                        .setMode(SetConfigurationRequest.Mode.COMPARE_AND_SET)
                        .setServersInCurrentConf(now.voters())
                        .setListenersInCurrentConf(now.listeners())
                        .setServersInNewConf(next.voters())
                        .setListenersInNewConf(next.listeners())
                        .build());
                if (!reply.isSuccess()) {
                    throw reply.getException();
                }
                if (!next.has(host.selfId().toString())) {
                    host.left();
                    return next; // A removed peer gets no more updates.
                }
            } catch (IOException e) {
                last = e;
                LOG.debug("{}: retrying", what, e);
            }
        } while (sleep(retry, what));
        throw new KvException(what + ": timed out after " + deadlineMs + " ms", last);
    }

    private static boolean sleep(Retry retry, String what) {
        try {
            return retry.sleep();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new KvException(what + ": interrupted", e);
        }
    }
}
