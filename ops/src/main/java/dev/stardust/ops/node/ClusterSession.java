package dev.stardust.ops.node;

import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.KvException;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.RaftSettings;
import dev.stardust.cluster.kv.Txn;
import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.cluster.security.Credentials;
import dev.stardust.cluster.security.keys.HostKeys;
import dev.stardust.cluster.security.keys.KeyEntries;
import dev.stardust.ops.node.member.MasterKeySource;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.setup.config.StoredMembership;
import dev.stardust.ops.setup.launch.NodeAddressFile;
import dev.stardust.vm.host.Inventory;
import dev.stardust.vm.host.service.Hypervisors;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.storage.mirror.HostMirrors;
import dev.stardust.vm.worker.client.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A node's session in its cluster: the local Raft store and the {@link NodeRuntime} that runs on it. Both are restarted
 * within the process after a join, a recovery or a change of TLS stage. Calls block.
 */
final class ClusterSession implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterSession.class);
    private static final long ADDED_TIMEOUT_MS = 30_000;
    private static final long STARTS_WITHIN_S = 15;
    private static final String DUPLICATE = "another node was found running as the same host";

    private final Settings settings;
    private final NodeKeys keys;
    private final WorkerLauncher launcher;
    private final CompletableFuture<Void> left = new CompletableFuture<>();
    private final Map<String, HostKeys> hostKeys = new ConcurrentHashMap<>();
    private volatile Identity identity;
    private volatile RaftKvStore kvStore;
    private volatile NodeRuntime member;
    private volatile CompletableFuture<Void> memberStarted = new CompletableFuture<>();
    private volatile boolean waitingForQuorum;
    private volatile boolean closed;
    private final AddressBook addresses = new AddressBook(this::state);
    /** The address at which the node was last a member, until it has rejoined at another one; otherwise null. */
    private volatile String formerAddress;
    /** What the other nodes' responses show about why this node cannot rejoin, or null. */
    private volatile String obstacle;
    /**
     * Why this node may be a copy of another one, or null. Such a node keeps its Raft store closed, because outgoing
     * connections alone could win it an election.
     */
    private volatile String suspicion;

    /**
     * The credentials that the Raft store was opened with. The node may reach the next TLS stage before its other
     * components start.
     */
    private Credentials credentials;

    /** Kept for the next member, because detecting them takes a second. Null before the first. */
    private Hypervisors hypervisors;

    ClusterSession(Settings settings, NodeKeys keys, Identity identity, WorkerLauncher launcher) {
        this.settings = settings;
        this.keys = keys;
        this.identity = identity;
        this.launcher = launcher;
        Optional<StoredMembership> membership = StoredMembership.read(settings.data());
        formerAddress = membership
                .map(StoredMembership::address)
                .filter(stored -> !stored.equals(AddressBook.api(address())))
                .orElse(null);
        if (formerAddress != null) {
            LOG.warn("this host's {}", addressChange(formerAddress));
        }
        if (fingerprint().isRefused()) {
            suspicion = DUPLICATE;
        } else if (formerAddress != null
                && membership.orElseThrow().hasPeers()
                && !fingerprint().matches()) {
            suspicion = "its " + addressChange(formerAddress) + ", and its data directory may be a copy";
        }
    }

    private DataFingerprint fingerprint() {
        return new DataFingerprint(
                settings.data(), identity.raftDirectory(settings.data()).resolve("fingerprint"), Path.of("/"));
    }

    boolean needsConfirmation() {
        return suspicion != null;
    }

    /** Keeps this node out of its cluster until {@link #confirm}. Takes no lock, like {@link #handleRemoval}. */
    void handleDuplicate() {
        suspicion = DUPLICATE;
        fingerprint().refuse();
        LOG.warn("{}", waitingText());
        RaftKvStore open = kvStore;
        if (open != null && member == null) {
            open.close();
        }
    }

    /** Records the operator's confirmation that no other node runs as this host, and returns the host's name. */
    synchronized String confirm() throws IOException {
        stopComponents();
        fingerprint().accept();
        suspicion = null;
        waitForMajority();
        return settings.name();
    }

    AddressBook addresses() {
        return addresses;
    }

    Optional<String> formerAddress() {
        return Optional.ofNullable(formerAddress);
    }

    private String addressChange(String former) {
        return "address has changed from " + former + " to " + AddressBook.api(address());
    }

    /** @param why sentences with the cause and its remedy, or null if no cause is known */
    void waitsBecause(String why) {
        obstacle = why;
    }

    /** Suggests a recovery only if nothing indicates that the voters still exist. */
    private String waitingText() {
        String why = suspicion;
        if (why != null) {
            return "this node does not rejoin its cluster: " + why
                    + ". If no other copy of the data directory will ever run again, run 'stardust cluster reconnect "
                    + AddressBook.api(address()) + "' against this node. Otherwise stop this node";
        }
        Optional<String> known = Optional.ofNullable(obstacle);
        return "this node is waiting for a majority of the voters"
                + formerAddress()
                        .map(
                                former -> ", and its " + addressChange(former) + ". "
                                        + known.orElse(
                                                "Start the other nodes. If their addresses have changed too, run 'stardust cluster reconnect HOST:PORT...' with the new ones"))
                        .or(() -> known.map(cause -> ". " + cause))
                        .orElse(": start their nodes, or run 'stardust cluster recover' if they are permanently lost");
    }

    Identity identity() {
        return identity;
    }

    HostKeys hostKeys() {
        return hostKeys(identity.cluster());
    }

    /** Returns this host's keys of a cluster. The first call reads the master key. */
    HostKeys hostKeys(String cluster) {
        return hostKeys.computeIfAbsent(cluster, new MasterKeySource(settings)::unlock);
    }

    /** Undoes an unfinished join of an encrypted cluster. A host with chunks has been a member, and stays marked. */
    void forgetKeys() throws IOException {
        hostKeys.clear();
        if (Files.notExists(DataLayout.segments(settings.data()))) {
            Files.deleteIfExists(DataLayout.encryptionMark(settings.data()));
        }
    }

    /** Restarts the node's components as an encrypted host. A failure stops the node. */
    synchronized void restartEncrypted() throws IOException, InterruptedException {
        stopComponents();
        try {
            hostKeys().markEncrypted();
            resume();
        } catch (IOException | RuntimeException e) {
            left.completeExceptionally(e);
            throw e;
        }
    }

    HostAddress address() {
        return HostAddress.ofPortBase(settings.bind(), settings.portBase());
    }

    /** Whether this node is the only Raft peer, and the Raft log has another address for it. */
    boolean hasMovedAlone() {
        RaftKvStore open = kvStore;
        List<RaftSettings.Peer> peers = member == null || open == null ? List.of() : open.peers();
        return peers.size() == 1
                && peers.get(0).id().equals(identity.peerId())
                && !peers.get(0).address().equals(address().raft());
    }

    Optional<NodeRuntime> currentMember() {
        return Optional.ofNullable(member);
    }

    Optional<HostMirrors> mirrors() {
        return currentMember().map(NodeRuntime::mirrors);
    }

    /** Returns the running member's catalog. Waits and fails like {@link #member}. */
    StateCache stateCache() {
        return member().stateCache();
    }

    /** Returns the running member's catalog, unless this host's lease has run out. */
    Optional<StateCache> stateCacheWithQuorum() {
        return currentMember().filter(running -> !running.isCutOff()).map(NodeRuntime::stateCache);
    }

    /** Returns the typed view of {@link #state}. */
    ClusterState clusterState() {
        return currentMember().map(running -> running.stateCache().now()).orElseGet(() -> ClusterState.of(state()));
    }

    /** Returns the local copy of the cluster state, however stale it is. */
    KvState state() {
        RaftKvStore open = kvStore;
        return open == null ? KvState.EMPTY : open.now();
    }

    /** Completes when the node has left its cluster. Fails if it was removed or can no longer take part. */
    CompletableFuture<Void> left() {
        return left;
    }

    /**
     * Returns the running member. Waits briefly for a node that is starting, because the API listens before the node
     * has rejoined.
     */
    NodeRuntime member() {
        if (member == null && !identity.cluster().isEmpty() && !waitingForQuorum) {
            memberStarted
                    .copy()
                    .completeOnTimeout(null, STARTS_WITHIN_S, TimeUnit.SECONDS)
                    .join();
        }
        return currentMember().orElseThrow(this::notAMember);
    }

    private ClusterException notAMember() {
        if (waitingForQuorum && !identity.cluster().isEmpty()) {
            return ClusterException.detailed(ErrorCode.REFUSED, waitingText(), ErrorDetail.Kind.NO_MAJORITY.detail());
        }
        return new ClusterException(
                ErrorCode.REFUSED,
                identity.cluster().isEmpty()
                        ? "this node is in no cluster: run 'stardust up' to create one, or 'stardust up --join HOST --token TOKEN' to join one"
                        : "this node is still rejoining its cluster: try again in a few seconds");
    }

    /** Rejoins the node's cluster. Without a quorum, it returns and leaves the node waiting for one. */
    synchronized void resume() throws IOException, InterruptedException {
        keys.requireSafe();
        if (needsConfirmation()) {
            LOG.warn("{}", waitingText());
            waitForMajority();
            return;
        }
        try {
            startMember(open(identity, RaftSettings::joining, true));
        } catch (IOException e) {
            if (left.isCompletedExceptionally()) {
                return; // That future carries the reason.
            }
            if (closed
                    || !(needsConfirmation()
                            || e.getCause() instanceof KvException
                            || e.getCause() instanceof TimeoutException)) {
                throw e;
            }
            LOG.warn("{}", waitingText());
            waitForMajority();
        }
    }

    private void waitForMajority() throws IOException {
        if (!needsConfirmation()) {
            open(identity, RaftSettings::joining, true);
        }
        waitingForQuorum = true;
    }

    /**
     * Handles the removal of this host from its cluster. Takes no lock, because closing the Raft store is what aborts
     * an attempt to rejoin.
     */
    void handleRemoval() {
        left.completeExceptionally(new ClusterException(
                ErrorCode.REFUSED,
                "this host was removed from its cluster by 'stardust node rm', so the data directory " + settings.data()
                        + " can no longer be used. Start a node with an empty data directory (--data), then run"
                        + " 'stardust cluster join'"));
        RaftKvStore open = kvStore;
        if (open != null && member == null) {
            open.close();
        }
    }

    /** Rejoins if the node was waiting for a quorum and there is now a leader. */
    synchronized void retry() throws IOException, InterruptedException {
        if (needsConfirmation()) {
            if (kvStore != null) {
                stopAndAwaitRecovery();
            }
        } else if (waitingForQuorum && kvStore != null && kvStore.leader().isPresent()) {
            try {
                restart();
            } catch (IOException | RuntimeException e) {
                left.completeExceptionally(e);
                throw e;
            }
        }
    }

    /** Restarts the node's components, so that they pick up changed settings such as the TLS stage. */
    synchronized void restart() throws IOException, InterruptedException {
        stopComponents();
        resume();
    }

    /**
     * Returns the identity with which a node outside any cluster enters this one. The Raft state of a failed attempt with another cluster
     * is moved aside, not deleted: after the loss of {@code id.json}, it may be the only copy of a cluster's state. The node then takes a
     * new id, because that cluster may count the old one as a voter.
     */
    synchronized Identity identityIn(String cluster, long generation) throws IOException {
        Identity next = identity.inCluster(cluster, identity.hostId()).inGeneration(generation);
        Path raft = next.raftDirectory(settings.data());
        if (Files.exists(raft) && !Files.exists(raft.resolve(next.group().toString()))) {
            Path aside = raft.resolveSibling("abandoned-" + raft.getFileName() + "-" + System.currentTimeMillis());
            Files.move(raft, aside);
            LOG.warn("moved the Raft state of another cluster to {}; delete it if it is from a failed join", aside);
            identity = Identity.create(settings.data(), settings.name());
        }
        return identity.inCluster(cluster, identity.hostId()).inGeneration(generation);
    }

    /**
     * Creates a new cluster state with these entries and with this node as its only voter, then starts the node on it.
     */
    void createCluster(Identity next, List<List<Op>> entries) throws IOException, InterruptedException {
        createCluster(next, last -> entries, () -> {});
    }

    /**
     * @param entries receives the previous cluster state, once that can no longer change
     * @param others waits until the other nodes have stopped their components; called after this node has stopped
     *     its own
     */
    synchronized void createCluster(Identity next, Function<KvState, List<List<Op>>> entries, Runnable others)
            throws IOException, InterruptedException {
        RaftKvStore previous = kvStore;
        replace(next, RaftSettings::first, others, fresh -> {
            for (List<Op> part : entries.apply(previous == null ? KvState.EMPTY : previous.now())) {
                fresh.commit(new Txn(UUID.randomUUID().toString(), List.of(), part))
                        .toCompletableFuture()
                        .join();
            }
        });
    }

    /** Joins the cluster state of an existing member. */
    synchronized void join(Identity next, JoinClient sponsor) throws IOException, InterruptedException {
        replace(next, RaftSettings::joining, () -> {}, fresh -> {
            sponsor.admit(new Nodes.Newcomer(
                    next.hostId(),
                    settings.name(),
                    address().raft(),
                    hostKeys(next.cluster()).isHostEncrypted() ? true : null));
            fresh.awaitAdded(ADDED_TIMEOUT_MS);
            if (!identity.cluster().isEmpty()) {
                // The new cluster state may know neither this host nor its VMs.
                Compare unknown = new Compare.Absent(Kind.RECLAIMS.key(next.hostId()));
                fresh.commit(new Txn(
                                UUID.randomUUID().toString(),
                                List.of(unknown),
                                List.of(Kind.RECLAIMS.put(next.hostId(), Inventory.LATE))))
                        .toCompletableFuture()
                        .join();
            }
        });
    }

    /**
     * Stops the node's components, so that they never meet those of another generation, and waits for the new cluster
     * state.
     */
    synchronized void stopAndAwaitRecovery() throws IOException {
        stopComponents();
        waitForMajority();
    }

    private interface RaftSettingsFactory {
        RaftSettings of(String peerId, String address, UUID group, Path directory);
    }

    private interface RaftInitializer {
        void into(RaftKvStore fresh) throws InterruptedException;
    }

    /**
     * Switches to another cluster state. The previous one stays on disk, and remains in effect until the node is in the
     * new one.
     */
    private void replace(Identity next, RaftSettingsFactory how, Runnable between, RaftInitializer entering)
            throws IOException, InterruptedException {
        keys.requireSafe();
        stopComponents();
        try {
            between.run();
            entering.into(open(next, how, false));
            if (hostKeys(next.cluster()).isHostEncrypted()) {
                hostKeys(next.cluster()).markEncrypted();
            }
            next.save(settings.data());
        } catch (IOException | RuntimeException | InterruptedException e) {
            stopComponents();
            if (!identity.cluster().isEmpty()) {
                waitForMajority();
            }
            throw e;
        }
        identity = next;
        suspicion = null; // Only a restore by the operator brings a suspected copy here.
        try {
            startMember(kvStore);
        } catch (IOException | RuntimeException e) {
            waitForMajority();
            throw e;
        }
    }

    private RaftKvStore open(Identity as, RaftSettingsFactory how, boolean existing) throws IOException {
        if (closed) {
            throw new IOException("the node is shutting down");
        }
        RaftSettings raft = how.of(as.peerId(), address().raft(), as.group(), as.raftDirectory(settings.data()));
        credentials = keys.credentials();
        kvStore = RaftKvStore.start(existing ? raft.existing() : raft, credentials, hostKeys(as.cluster()));
        kvStore.useAddresses(peer -> addresses.find(peer).map(HostAddress::raft));
        return kvStore;
    }

    private void startMember(RaftKvStore open) throws IOException, InterruptedException {
        try {
            member = NodeRuntime.start(
                    settings,
                    identity,
                    open,
                    launcher,
                    WorkerMain.class,
                    credentials,
                    hostKeys(),
                    new Peers(this, keys)::respondsAsOld,
                    hypervisors);
            hypervisors = member.hypervisors();
        } finally {
            kvStore = member == null ? null : open; // A member that fails to start has closed the store.
        }
        KeyEntries.id(open.now()).ifPresent(hostKeys()::repairMark);
        obstacle = null;
        if (!needsConfirmation()) {
            fingerprint().accept();
        }
        if (formerAddress != null) {
            NodeAddressFile.replace(identity.raftDirectory(settings.data()), AddressBook.api(address()));
            member.maintenance().events().add("host", settings.name(), "its " + addressChange(formerAddress));
            formerAddress = null;
        }
        var unused = member.left().thenRun(() -> left.complete(null));
        memberStarted.complete(null);
        LOG.info("node {} is a member of cluster {}", identity.hostId(), identity.cluster());
    }

    private void stopComponents() {
        NodeRuntime was = member;
        memberStarted = memberStarted.isDone() ? new CompletableFuture<>() : memberStarted;
        waitingForQuorum = false;
        member = null;
        if (was != null) {
            was.close();
        } else if (kvStore != null) {
            kvStore.close();
        }
        kvStore = null;
    }

    @Override
    public void close() {
        closed = true;
        synchronized (this) {
            stopComponents();
        }
    }
}
