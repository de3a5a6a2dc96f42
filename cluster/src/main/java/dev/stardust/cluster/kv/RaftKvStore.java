package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.security.Credentials;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements the cluster state store ({@link KvStore}) on an embedded Raft peer. The same code serves one, three or
 * five voters, and any further nodes as non-voting listeners.
 *
 * <p>A read asks the leader, which first confirms its leadership, for its applied log index. It waits until this node
 * has applied that index, and then uses the local immutable state. Reads are therefore linearizable and not limited in
 * size.
 */
public final class RaftKvStore implements KvStore, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RaftKvStore.class);
    private static final long CHECK_MS = 1_000;
    private static final long MEMBERS_DEADLINE_MS = 60_000;

    /** A write has succeeded even if this node stays behind for longer. */
    private static final long CATCH_UP_MS = 5_000;

    /** A peer's role in Raft. */
    public enum Role {
        VOTER,
        LISTENER
    }

    private final RaftSettings settings;
    private final StateDelay delay = new StateDelay(StateDelay.CONFIGURED_MS);
    private final LocalView view = new LocalView(delay);
    private final Lane lane = Background.dedicatedLane("kv-client");
    private final Lane guard = Background.shared().lane("kv-guard");
    private final RaftServerSupervisor host;
    private final LeaderClient caller;
    private final RaftMembers members;
    private final MajorityCheck majority;

    /** Null while the server starts. */
    private volatile RenewalBatcher renewals;

    private RaftKvStore(RaftSettings settings, Credentials credentials, StateCipher cipher) throws IOException {
        this.settings = settings;

        try {
            host = new RaftServerSupervisor(settings, view, credentials, cipher, this::batch);
        } catch (IOException | RuntimeException e) {

            view.close();
            throw e;
        }
        caller = new LeaderClient(host, lane);
        members = new RaftMembers(host, caller);
        majority = new MajorityCheck(host, caller);
        renewals = new RenewalBatcher(this, lane);
        ElectionReconnects reconnects = new ElectionReconnects(host, settings.electionTimeoutMs());
        guard.every(CHECK_MS, "checking the Raft server", () -> {
            host.backUpMetaFiles();
            host.restartIfClosed(System.nanoTime());
            host.standOnlyAsVoter();
            host.followAddresses();
            reconnects.tick(System.nanoTime());
        });
        // Not on the guard lane, which blocks on the same disk.
        lane.every(
                LogStallWatch.TICK_MS,
                "watching the Raft log",
                new LogStallWatch(host, settings.electionTimeoutMs())::tick);
    }

    /**
     * Starts this node's peer. Throws an {@link IOException} with advice if the port is in use, or if the directory is
     * unreadable, belongs to another peer, or was wiped after the peer had joined.
     */
    public static RaftKvStore start(RaftSettings settings) throws IOException {
        return start(settings, null);
    }

    /** Starts the peer with TLS, accepting only peers of the same CA. Null credentials select plain text. */
    public static RaftKvStore start(RaftSettings settings, Credentials credentials) throws IOException {
        return start(settings, credentials, StateCipher.NONE);
    }

    /** Starts a peer that can store encrypted state. */
    public static RaftKvStore start(RaftSettings settings, Credentials credentials, StateCipher cipher)
            throws IOException {
        return new RaftKvStore(settings, credentials, cipher);
    }

    @Override
    public CompletionStage<TxnResult> commit(Txn txn) {
        byte[] body;
        try {
            body = TxnCodec.encode(txn);
        } catch (IllegalArgumentException e) {
            return CompletableFuture.failedFuture(e);
        }
        return Measurements.time(
                        Measurements.Timed.RAFT_COMMIT,
                        () -> delay.write(
                                () -> caller.write(body, settings.deadlineMs(), "transaction " + txn.requestId())))
                .thenCompose(response -> onceVisible(txn, response))
                .thenApply(response -> {
                    try {
                        return TxnCodec.decodeResult(response.body());
                    } catch (IOException e) {
                        throw new KvException("transaction " + txn.requestId() + ": " + e.getMessage(), e);
                    }
                });
    }

    /** Lease renewals must not wait for the watches. */
    private CompletionStage<LeaderClient.Response> onceVisible(Txn txn, LeaderClient.Response response) {
        return txn.then().stream().allMatch(Op.LeaseRenew.class::isInstance)
                ? CompletableFuture.completedStage(response)
                : view.at(response.logIndex())
                        .completeOnTimeout(null, CATCH_UP_MS, TimeUnit.MILLISECONDS)
                        .thenApplyAsync(state -> response, task -> {
                            if (!lane.offer(task)) {
                                task.run();
                            }
                        });
    }

    @Override
    public CompletionStage<TxnResult> renew(Txn renewal) {
        if (!RenewalBatcher.isRenewal(renewal)) {
            return commit(renewal);
        }
        return caller.offer(TxnCodec.encode(renewal), settings.deadlineMs(), "transaction " + renewal.requestId())
                .thenCompose(response -> RenewalBatcher.resultIn(response)
                        .map(CompletableFuture::completedStage)
                        .orElseGet(() -> commit(renewal)));
    }

    private CompletableFuture<Optional<TxnResult>> batch(Txn renewal) {
        RenewalBatcher batcher = renewals;
        return batcher == null ? CompletableFuture.completedFuture(Optional.empty()) : batcher.add(renewal);
    }

    @Override
    public CompletionStage<KvState> current() {
        return caller.read(settings.deadlineMs(), "reading the cluster state")
                .thenCompose(answer -> view.at(ByteBuffer.wrap(answer).getLong())
                        .copy()
                        .orTimeout(settings.deadlineMs(), TimeUnit.MILLISECONDS))
                .handleAsync(
                        (state, error) -> {
                            if (error == null) {
                                return state;
                            }
                            Throwable cause = error.getCause() == null ? error : error.getCause();
                            if (cause instanceof KvException known) {
                                throw known;
                            }
                            throw new KvException(
                                    cause instanceof TimeoutException
                                            ? "cannot read the cluster state: this node has not caught up with the leader"
                                            : "cannot read the cluster state: " + cause,
                                    cause);
                        },
                        lane);
    }

    @Override
    public CompletionStage<?> heard() {
        return caller.heard(settings.deadlineMs());
    }

    @Override
    public KvState now() {
        return view.state();
    }

    @Override
    public OptionalLong leaderTerm() {
        return host.leaderTerm();
    }

    @Override
    public Optional<String> leader() {
        return host.leader().map(RaftPeerId::toString);
    }

    @Override
    public Watch watch(Consumer<List<WatchEvent>> listener) {
        return view.watch(listener);
    }

    /**
     * Adds a peer that was started with {@link RaftSettings#joining}. It becomes a voter if there are fewer than {@link
     * RaftSettings#maxVoters}, and otherwise a listener. May be called on any member, and repeated. The stage completes
     * once the change is in effect, and fails with {@link KvException} after a minute, for example if the peer is
     * unreachable.
     */
    public CompletionStage<Role> addPeer(String peerId, String address) {
        return addPeer(peerId, address, () -> false);
    }

    /**
     * Like {@link #addPeer(String, String)}, but once {@code cancelled} is true the peer is not added, or is removed
     * again, and the stage fails.
     */
    public CompletionStage<Role> addPeer(String peerId, String address, BooleanSupplier cancelled) {
        RaftPeer peer = RaftServerSupervisor.toRaft(new RaftSettings.Peer(peerId, address));
        // Ratis notices that a new peer has caught up only when it sends an entry. After a failed attempt the peer may
        // already have all entries.
        Lane.Scheduled entries = lane.every(
                CHECK_MS,
                "writing an empty transaction",
                () -> commit(new Txn(UUID.randomUUID().toString(), List.of(), List.of())));
        return members.change(
                        now -> cancelled.getAsBoolean() ? now.without(peerId) : now.with(peer, settings.maxVoters()),
                        MEMBERS_DEADLINE_MS,
                        "adding peer " + peerId)
                .whenComplete((now, failure) -> entries.cancel())
                .thenApply(now -> {
                    if (!now.has(peerId)) {
                        throw new KvException("adding peer " + peerId + " was cancelled");
                    }
                    return now.votes(peerId) ? Role.VOTER : Role.LISTENER;
                });
    }

    /**
     * Waits until this peer knows that it was added. Until then the others count it, but it does not vote, so a leader
     * failure could leave the cluster without a leader.
     *
     * @throws KvException on timeout
     */
    public void awaitAdded(long timeoutMs) throws InterruptedException {
        if (!RetryPolicy.everyMs(20).within(Duration.ofMillis(timeoutMs)).awaitInterruptibly(this::isAdded)) {
            throw new KvException("peer " + settings.peerId() + " received no confirmation within " + timeoutMs
                    + " ms that it was added to the cluster");
        }
    }

    private boolean isAdded() {
        return host.configuration()
                .map(RaftMembers.Membership::of)
                .filter(now -> now.has(settings.peerId()))
                .isPresent();
    }

    /** Removes a peer permanently, for example a lost voter before its replacement joins under a new id. */
    public CompletionStage<Void> removePeer(String peerId) {
        return removePeer(peerId, Set.of());
    }

    /** Removes a peer, and promotes one of the listeners in {@code heirs} if a voter is needed. */
    public CompletionStage<Void> removePeer(String peerId, Collection<String> heirs) {
        return members.change(
                        now -> now.without(peerId).promoting(heirs, settings.maxVoters()),
                        MEMBERS_DEADLINE_MS,
                        "removing peer " + peerId)
                .thenApply(now -> null);
    }

    /**
     * Swaps a voter with one of the listeners in {@code heirs}, and returns whether that was possible. The old voter
     * becomes a listener.
     */
    public CompletionStage<Boolean> replaceVoter(String peerId, Collection<String> heirs) {
        return members.change(now -> now.replacing(peerId, heirs), MEMBERS_DEADLINE_MS, "replacing voter " + peerId)
                .thenApply(now -> !now.votes(peerId));
    }

    /**
     * Whether a majority of the voters is reachable, even during an election or on busy hosts. Blocks for the duration
     * of a read, or for two seconds if there is no majority.
     */
    public boolean reachesMajority() {
        return majority.isReached();
    }

    /**
     * Sets the source of the peers' current Raft addresses, which must not block. A peer without one is reached where it joined.
     */
    public void useAddresses(Function<String, Optional<String>> byPeerId) {
        host.useAddresses(byPeerId);
    }

    /** Ids of the peers that vote, as far as this node knows. */
    public List<String> voters() {
        return host.configuration().map(RaftMembers.Membership::of).stream()
                .flatMap(now -> now.voters().stream())
                .map(peer -> peer.getId().toString())
                .sorted()
                .toList();
    }

    /** Voters and listeners, as far as this node knows. */
    public List<RaftSettings.Peer> peers() {
        return host.configuration().map(RaftMembers.Membership::of).stream()
                .flatMap(now -> Stream.concat(now.voters().stream(), now.listeners().stream()))
                .map(peer -> new RaftSettings.Peer(peer.getId().toString(), peer.getAddress()))
                .toList();
    }

    /**
     * Stops the peer and waits until it has stopped writing. Requests in flight fail with {@link KvException}.
     */
    @Override
    public void close() {
        guard.shutdown();
        try {
            host.close();
            // A restart in progress on the guard lane closes the server that it started.
            if (!guard.awaitTermination(RaftServerSupervisor.LONGEST_CLOSE_MS, TimeUnit.MILLISECONDS)) {
                LOG.warn("the cluster state server of {} is still restarting", settings.peerId());
            }
        } catch (IOException e) {
            LOG.warn("cannot close the cluster state server", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            closeClient();
        }
    }

    private void closeClient() {
        try {
            caller.close();
        } catch (IOException e) {
            LOG.warn("cannot close the cluster state client", e);
        }
        lane.shutdown();
        caller.abandonCalls();
        view.close();
    }

    /** Returns the server wrapper, for fault-injection tests. */
    RaftServerSupervisor host() {
        return host;
    }
}
