package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.retry.RetryPolicy;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.grpc.GrpcFactory;
import org.apache.ratis.grpc.client.GrpcClientRpc;
import org.apache.ratis.protocol.ClientId;
import org.apache.ratis.protocol.Message;
import org.apache.ratis.protocol.RaftClientReply;
import org.apache.ratis.protocol.RaftClientRequest;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.protocol.SetConfigurationRequest;
import org.apache.ratis.protocol.exceptions.NotLeaderException;
import org.apache.ratis.protocol.exceptions.StateMachineException;
import org.apache.ratis.rpc.CallId;
import org.apache.ratis.thirdparty.com.google.protobuf.ByteString;
import org.apache.ratis.thirdparty.com.google.protobuf.UnsafeByteOperations;
import org.apache.ratis.util.JavaUtils;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends requests to the current Raft leader, and retries until it gets a response or the deadline passes. Ratis's own
 * client is not used, because it knows only the peers that it was built with and serializes independent requests.
 *
 * <p>Each attempt is a new call for Ratis. The state machine ensures that a transaction applies only once.
 */
final class LeaderClient {
    private static final Logger LOG = LoggerFactory.getLogger(LeaderClient.class);
    private static final RetryPolicy AFTER_FAILURE = RetryPolicy.POLL.withJitter();
    private static final RetryPolicy AFTER_REDIRECT = RetryPolicy.everyMs(10);

    private final RaftServerSupervisor host;
    private final Lane lane;
    private final ClientId clientId = ClientId.randomId();
    private final GrpcClientRpc rpc;
    private final PeerRedirects redirects = new PeerRedirects();
    private final Set<Call> open = ConcurrentHashMap.newKeySet();
    private final Map<RaftPeerId, Long> lastReset = new ConcurrentHashMap<>();

    LeaderClient(RaftServerSupervisor host, Lane lane) {
        this.host = host;
        this.lane = lane;
        this.rpc = new GrpcFactory(host.parameters()).newRaftClientRpc(clientId, host.properties());
    }

    /** @param logIndex the index of a write's log entry */
    record Response(byte[] body, long logIndex) {}

    CompletableFuture<Response> write(byte[] body, long deadlineMs, String what) {
        return new Call(RaftClientRequest.writeRequestType(), body, deadlineMs, what, false).start();
    }

    /** Passes a renewal to the leader's {@link RenewalBatcher}. A stale read is the only request that costs Raft nothing. */
    CompletableFuture<byte[]> offer(byte[] renewal, long deadlineMs, String what) {
        return new Call(RaftClientRequest.staleReadRequestType(0), renewal, deadlineMs, what, false)
                .start()
                .thenApply(Response::body);
    }

    CompletableFuture<byte[]> read(long deadlineMs, String what) {
        return new Call(RaftClientRequest.readRequestType(), new byte[0], deadlineMs, what, false)
                .start()
                .thenApply(Response::body);
    }

    /**
     * Implements {@link KvStore#heard}. Completes immediately after recent contact with the cluster, and otherwise
     * when a read succeeds.
     */
    CompletableFuture<?> heard(long deadlineMs) {
        return new Call(
                        RaftClientRequest.readRequestType(),
                        new byte[0],
                        deadlineMs,
                        "waiting for contact with the cluster",
                        true)
                .start();
    }

    /** Makes one blocking attempt on the leader. */
    RaftClientReply setConfiguration(SetConfigurationRequest.Arguments arguments) throws IOException {
        RaftPeerId leader = host.leader().orElseThrow(() -> new IOException("no leader is known"));
        SetConfigurationRequest request =
                new SetConfigurationRequest(clientId, leader, host.groupId(), CallId.getAndIncrement(), arguments);
        if (leader.equals(host.selfId())) {
            return host.server().setConfiguration(request);
        }
        addPeer(leader, null);
        return rpc.sendRequest(request);
    }

    /** Fails the open calls. Call it after the shutdown of the lane, which drops their delayed steps. */
    void abandonCalls() {
        open.forEach(Call::abandon);
    }

    void close() throws IOException {
        rpc.close();
    }

    private void addPeer(RaftPeerId id, RaftPeer suggested) {
        RaftPeer peer = host.peer(id).orElse(suggested);
        if (peer != null) {
            redirects.apply(rpc.getProxies(), peer, host.addressOf(peer));
        }
    }

    /** Drops the connection, once for all the calls that were in flight on it. */
    private void reset(RaftPeerId id, long attemptStartNs, Throwable why) {
        long now = System.nanoTime();
        boolean[] mine = new boolean[1];
        lastReset.compute(id, (k, last) -> {
            mine[0] = last == null || attemptStartNs - last > 0;
            return mine[0] ? now : last;
        });
        if (mine[0]) {
            // Closing a connection to a silent host takes 3 s, which would block all other calls.
            Background.shared().run("kv-reset", () -> rpc.handleException(id, why, true));
        }
    }

    private final class Call {
        private final RaftClientRequest.Type type;
        private final ByteString body;
        private final long deadlineNs;
        private final long deadlineMs;
        private final String what;
        private final boolean listens;
        private final CompletableFuture<Response> answer = new CompletableFuture<>();
        private RaftPeer suggestion;
        private Throwable last;

        /** @param listens whether any recent contact with the cluster counts as a response */
        private Call(RaftClientRequest.Type type, byte[] body, long deadlineMs, String what, boolean listens) {
            this.listens = listens;
            this.type = type;
            this.body = UnsafeByteOperations.unsafeWrap(body);
            this.deadlineMs = deadlineMs;
            this.deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(deadlineMs);
            this.what = what;
        }

        private CompletableFuture<Response> start() {
            open.add(this);
            var unused = answer.whenComplete((result, failure) -> open.remove(this));
            schedule(this::attempt, 0);
            return answer;
        }

        /** Schedules a step. All steps of a call run on the same thread. */
        private void schedule(Runnable step, long delayMs) {
            if (delayMs > 0 && !lane.isShutdown()) {
                lane.after(delayMs, step);
            } else if (!lane.offer(step)) {
                abandon();
            }
        }

        private void abandon() {
            answer.completeExceptionally(new KvException(what + ": this node is stopping"));
        }

        private void attempt() {
            long now = System.nanoTime();
            long leftNs = deadlineNs - now;
            if (leftNs <= 0) {
                answer.completeExceptionally(new KvException(
                        what + ": outcome unknown, because no majority of the cluster's voters responded within "
                                + deadlineMs
                                + " ms. Start the nodes that are down, or see 'stardust cluster recover' if they are"
                                + " permanently lost",
                        last));
                return;
            }
            if (listens && host.hasRecentContact()) {
                answer.complete(new Response(new byte[0], 0));
                return;
            }
            Optional<RaftPeerId> known = host.leader();
            RaftPeer suggested = suggestion;
            suggestion = null;
            RaftPeerId target = suggested != null ? suggested.getId() : known.orElse(null);
            // A leader that has committed nothing new serves its own reads without contacting the others.
            if (target == null || (listens && target.equals(host.selfId()))) {
                schedule(this::attempt, RetryPolicy.POLL.delayMs());
                return;
            }
            long limitMs = Math.min(RatisConfig.ATTEMPT_MS, TimeUnit.NANOSECONDS.toMillis(leftNs) + 1);
            CompletableFuture<RaftClientReply> sent = send(target, suggested);
            var unused = sent.orTimeout(limitMs, TimeUnit.MILLISECONDS)
                    .whenComplete((reply, error) -> schedule(() -> answered(target, now, reply, error), 0));
            schedule(() -> giveUpIfDeposed(sent, target, known), RetryPolicy.POLL.delayMs());
        }

        /**
         * Fails an attempt once another leader is elected. A frozen or partitioned leader never responds, and a lease
         * renewal cannot wait for the timeout.
         */
        private void giveUpIfDeposed(CompletableFuture<?> sent, RaftPeerId target, Optional<RaftPeerId> knownThen) {
            if (sent.isDone()) {
                return;
            }
            Optional<RaftPeerId> leader = host.leader();
            if (leader.isPresent() && !leader.equals(knownThen) && !leader.get().equals(target)) {
                sent.completeExceptionally(new IOException(target + " is no longer the leader"));
            } else {
                schedule(() -> giveUpIfDeposed(sent, target, knownThen), RetryPolicy.POLL.delayMs());
            }
        }

        private CompletableFuture<RaftClientReply> send(RaftPeerId target, RaftPeer suggested) {
            RaftClientRequest request = RaftClientRequest.newBuilder()
                    .setClientId(clientId)
                    .setLeaderId(target)
                    .setGroupId(host.groupId())
                    .setCallId(CallId.getAndIncrement())
                    .setMessage(Message.valueOf(body))
                    .setType(type)
                    .build();
            try {
                if (target.equals(host.selfId())) {
                    // The copy keeps our timeout from cancelling a future that Ratis shares.
                    return host.server().submitClientRequestAsync(request).copy();
                }
                addPeer(target, suggested);
                return rpc.sendRequestAsyncUnordered(request).copy();
            } catch (IOException | RuntimeException e) {
                return CompletableFuture.failedFuture(e);
            }
        }

        private void answered(RaftPeerId target, long startNs, RaftClientReply reply, Throwable error) {
            Throwable failure = error != null ? JavaUtils.unwrapCompletionException(error) : reply.getException();
            if (failure == null && reply.isSuccess()) {
                answer.complete(new Response(reply.getMessage().getContent().toByteArray(), reply.getLogIndex()));
                return;
            }
            if (failure instanceof StateMachineException) {
                answer.completeExceptionally(new KvException(what + " was refused: " + failure.getMessage(), failure));
                return;
            }
            last = failure;
            LOG.debug("{}: request to {} failed, retrying", what, target, failure);
            long delayMs = AFTER_FAILURE.delayMs();
            if (failure instanceof NotLeaderException notLeader && notLeader.getSuggestedLeader() != null) {
                suggestion = notLeader.getSuggestedLeader();
                delayMs = AFTER_REDIRECT.delayMs();
            }
            if (!target.equals(host.selfId()) && error != null) {
                // One error closes the whole stream of Ratis's client. Without a new stream, every later call would
                // fail.
                reset(target, startNs, failure);
            }
            schedule(this::attempt, delayMs);
        }
    }
}
