package dev.stardust.cluster.registry;

import dev.stardust.cluster.security.Credentials;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.ratis.protocol.RaftPeer;
import org.apache.ratis.protocol.RaftPeerId;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@link Registry} on an embedded Raft peer. One voter, three or five, and listeners beyond them, are the same code.
 *
 * <p>A read asks the leader how far its log is applied (after it has made sure that it still leads), waits until this
 * node has applied as much, and answers from this node's own immutable state: linearizable, and of any size.
 */
public final class RaftRegistry implements Registry, AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(RaftRegistry.class);
    private static final long CHECK_MS = 1_000;
    private static final long MEMBERS_DEADLINE_MS = 60_000;
    private static final long ADDED_POLL_MS = 20;

    /** What a peer does in the registry. */
    public enum Role {
        VOTER,
        LISTENER
    }

    private final RaftSettings settings;
    private final LocalView view = new LocalView();
    private final ScheduledThreadPoolExecutor thread;
    private final ScheduledThreadPoolExecutor guard;
    private final RaftHost host;
    private final RaftCaller caller;
    private final RaftMembers members;
    private final MajorityCheck majority;

    private RaftRegistry(RaftSettings settings, Credentials credentials) throws IOException {
        this.settings = settings;
        thread = scheduler("registry-client");
        guard = scheduler("registry-guard");
        try {
            host = new RaftHost(settings, view, credentials);
        } catch (IOException | RuntimeException e) {
            thread.shutdownNow();
            guard.shutdownNow();
            view.close();
            throw e;
        }
        caller = new RaftCaller(host, thread);
        members = new RaftMembers(host, caller);
        majority = new MajorityCheck(host, caller);
        var unused = guard.scheduleWithFixedDelay(
                () -> {
                    host.keepMetaFiles();
                    host.restartIfClosed(System.nanoTime());
                    host.standOnlyAsVoter();
                },
                CHECK_MS,
                CHECK_MS,
                TimeUnit.MILLISECONDS);
        // Not on the guard's thread, which waits for the same disk.
        var unusedToo = thread.scheduleWithFixedDelay(
                new LogStallWatch(host, settings.electionTimeoutMs())::tick,
                LogStallWatch.TICK_MS,
                LogStallWatch.TICK_MS,
                TimeUnit.MILLISECONDS);
    }

    /**
     * Starts this node's peer. Throws {@link IOException} that says what to do when the folder belongs to another peer,
     * was wiped although the peer took part before, or cannot be read, or when the port is in use.
     */
    public static RaftRegistry start(RaftSettings settings) throws IOException {
        return start(settings, null);
    }

    /** The same, which speaks TLS and only to peers of its authority; in plain text for null. */
    public static RaftRegistry start(RaftSettings settings, Credentials credentials) throws IOException {
        return new RaftRegistry(settings, credentials);
    }

    private static ScheduledThreadPoolExecutor scheduler(String name) {
        ScheduledThreadPoolExecutor scheduler = new ScheduledThreadPoolExecutor(1, r -> {
            Thread t = new Thread(r, name);
            t.setDaemon(true);
            return t;
        });
        scheduler.setRemoveOnCancelPolicy(true);
        return scheduler;
    }

    @Override
    public CompletionStage<TxnResult> commit(Txn txn) {
        byte[] body;
        try {
            body = TxnCodec.encode(txn);
        } catch (IllegalArgumentException e) {
            return CompletableFuture.failedFuture(e);
        }
        return caller.write(body, settings.deadlineMs(), "transaction " + txn.requestId())
                .thenApply(answer -> {
                    try {
                        return TxnCodec.decodeResult(answer);
                    } catch (IOException e) {
                        throw new RegistryException("transaction " + txn.requestId() + ": " + e.getMessage(), e);
                    }
                });
    }

    @Override
    public CompletionStage<RegistryState> current() {
        return caller.read(settings.deadlineMs(), "reading the registry")
                .thenCompose(answer -> view.at(ByteBuffer.wrap(answer).getLong())
                        .copy()
                        .orTimeout(settings.deadlineMs(), TimeUnit.MILLISECONDS))
                .handleAsync(
                        (state, error) -> {
                            if (error == null) {
                                return state;
                            }
                            Throwable cause = error.getCause() == null ? error : error.getCause();
                            if (cause instanceof RegistryException known) {
                                throw known;
                            }
                            throw new RegistryException(
                                    cause instanceof TimeoutException
                                            ? "reading the registry: this node does not catch up with the leader"
                                            : "reading the registry failed: " + cause,
                                    cause);
                        },
                        thread);
    }

    @Override
    public CompletionStage<?> heard() {
        return caller.heard(settings.deadlineMs());
    }

    @Override
    public RegistryState now() {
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
     * Adds a peer that was started with {@link RaftSettings#joining}, as a voter while there are fewer than
     * {@link RaftSettings#maxVoters}, else as a listener. May be called on any member and again at any time; the stage
     * completes once the change is in force. It fails with {@link RegistryException} when that does not happen within a
     * minute, for example because the peer cannot be reached.
     */
    public CompletionStage<Role> addPeer(String peerId, String address) {
        return addPeer(peerId, address, () -> false);
    }

    /** The same, but once {@code cancelled} is true the peer is left out, or removed again, and the stage fails. */
    public CompletionStage<Role> addPeer(String peerId, String address, BooleanSupplier cancelled) {
        RaftPeer peer = RaftHost.toRaft(new RaftSettings.Peer(peerId, address));
        // Ratis finds that a new peer has caught up only by sending it an entry. After a failed attempt the peer may
        // have them all.
        Future<?> entries = thread.scheduleWithFixedDelay(
                () -> commit(new Txn(UUID.randomUUID().toString(), List.of(), List.of())),
                CHECK_MS,
                CHECK_MS,
                TimeUnit.MILLISECONDS);
        return members.change(
                        now -> cancelled.getAsBoolean() ? now.without(peerId) : now.with(peer, settings.maxVoters()),
                        MEMBERS_DEADLINE_MS,
                        "adding peer " + peerId)
                .whenComplete((now, failure) -> entries.cancel(false))
                .thenApply(now -> {
                    if (!now.has(peerId)) {
                        throw new RegistryException("adding peer " + peerId + " was cancelled");
                    }
                    return now.votes(peerId) ? Role.VOTER : Role.LISTENER;
                });
    }

    /**
     * Waits until this peer itself knows that it was added. Before, though the others count it, it takes no part in
     * elections: a leader that ended just then might find no successor.
     *
     * @throws RegistryException when it does not come to know within the time
     */
    public void awaitAdded(long timeoutMs) throws InterruptedException {
        long deadlineNs = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
        while (!isAdded()) {
            if (System.nanoTime() - deadlineNs >= 0) {
                throw new RegistryException(
                        "peer " + settings.peerId() + " did not hear within " + timeoutMs + " ms that it was added");
            }
            Thread.sleep(ADDED_POLL_MS);
        }
    }

    private boolean isAdded() {
        return host.configuration()
                .map(RaftMembers.Membership::of)
                .filter(now -> now.has(settings.peerId()))
                .isPresent();
    }

    /** Removes a peer for good: a lost voter before its replacement joins under a new id. */
    public CompletionStage<Void> removePeer(String peerId) {
        return removePeer(peerId, Set.of());
    }

    /** The same; one of these listeners votes in its place. */
    public CompletionStage<Void> removePeer(String peerId, Collection<String> heirs) {
        return members.change(
                        now -> now.without(peerId).promoting(heirs, settings.maxVoters()),
                        MEMBERS_DEADLINE_MS,
                        "removing peer " + peerId)
                .thenApply(now -> null);
    }

    /** Gives a voter's vote to one of these listeners, and tells whether there was one. It listens when it is back. */
    public CompletionStage<Boolean> replaceVoter(String peerId, Collection<String> heirs) {
        return members.change(now -> now.replacing(peerId, heirs), MEMBERS_DEADLINE_MS, "replacing voter " + peerId)
                .thenApply(now -> !now.votes(peerId));
    }

    /**
     * Whether a majority of the voters can be reached, as it can during an election and on busy machines. Blocks for as long as a read
     * takes, and for two seconds if there is none.
     */
    public boolean reachesMajority() {
        return majority.isReached();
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

    /** Stops the peer and waits until it writes no more; what is under way fails with {@link RegistryException}. */
    @Override
    public void close() {
        guard.shutdown();
        try {
            host.close();
            // A restart under way on this thread ends by closing what it started.
            if (!guard.awaitTermination(RaftHost.LONGEST_CLOSE_MS, TimeUnit.MILLISECONDS)) {
                LOG.warn("the registry of {} is still starting its server again", settings.peerId());
            }
        } catch (IOException e) {
            LOG.warn("closing the registry", e);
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
            LOG.warn("closing the registry's client", e);
        }
        thread.shutdown();
        view.close();
    }

    /** The host, for tests that break it. */
    RaftHost host() {
        return host;
    }
}
