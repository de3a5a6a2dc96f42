package dev.stardust.ops.node;

import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.KvState;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.security.JoinToken;
import dev.stardust.cluster.security.TlsStage;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.node.member.NodeRuntime;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Recovers a cluster that has lost its Raft quorum. It creates a new cluster state from the surviving hosts or from a
 * backup, and makes this node join a state that another node has created. Calls block.
 */
final class ClusterRecovery implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(ClusterRecovery.class);
    private static final long POLL_MS = 2_000;
    private static final long JOINED_WITHIN_NS = TimeUnit.MINUTES.toNanos(2);
    private static final Comparator<Clusters.Standing> NEWEST =
            Comparator.comparingLong(Clusters.Standing::generation).thenComparingLong(Clusters.Standing::revision);

    private final Settings settings;
    private final ClusterSession session;
    private final NodeKeys keys;
    private final Peers peers;
    private final Lane lane = Background.shared().lane("rejoin");

    /**
     * The API address of a member that has announced a recovery, or null. This node's cluster state may not know that
     * member.
     */
    private volatile String announced;

    ClusterRecovery(Settings settings, ClusterSession seat, NodeKeys keys) {
        this.settings = settings;
        this.session = seat;
        this.keys = keys;
        peers = new Peers(seat, keys);
    }

    /** Starts polling unreachable hosts, to detect a recovery that happened without this node. */
    void watch() {
        lane.every(POLL_MS, "checking for a recovered cluster", () -> FileTask.done(this::poll));
    }

    private Void poll() throws IOException {
        NodeRuntime member = session.currentMember().orElse(null);
        Map<String, String> missed = peers.others();
        boolean hasQuorum = member != null && !member.isCutOff();
        if (hasQuorum) {
            missed.keySet().removeAll(member.stateCache().now().living());
        }
        List<Peers.Peer> responding = peers.responding(missed);
        if (!responding.isEmpty() || !hasQuorum) {
            new AddressExchange(session, keys).compareWith(missed, responding);
        }
        try {
            for (Peers.Peer peer : responding) {
                if (follow(peer.address(), peer.standing())) {
                    return null;
                }
            }
            if (member == null
                    && announced != null
                    && follow(
                            announced,
                            keys.client(announced)
                                    .askWith("host=" + session.identity().hostId(), Clusters.STANDING, null))) {
                return null;
            }
            if (announced == null) {
                session.retry();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return null;
    }

    private boolean follow(String address, Clusters.Standing standing) throws IOException, InterruptedException {
        if (standing.removed() && session.currentMember().isEmpty()) {
            session.handleRemoval();
            return true;
        }
        if (standing.removed()
                || !standing.member()
                || standing.generation() <= session.identity().generation()) {
            return false;
        }
        LOG.warn("the cluster was recovered: this node is joining the new cluster state at {}", address);
        // A restored state may have a former address of this host.
        new AddressExchange(session, keys)
                .compareWith(Map.of(), List.of(new Peers.Peer(standing.host(), address, standing)));
        if (session.needsConfirmation()) {
            return false;
        }
        session.join(session.identity().inGeneration(standing.generation()), JoinClient.at(keys.client(address)));
        announced = null;
        return true;
    }

    /** Prepares to join the cluster state that another node is about to create. */
    void expect(String member) throws IOException {
        announced = member;
        Background.shared().after("rejoin", TimeUnit.NANOSECONDS.toMillis(JOINED_WITHIN_NS), () -> announced = null);
        session.stopAndAwaitRecovery();
    }

    Clusters.Standing status(String asker) {
        KvState state = session.state();
        Identity self = session.identity();
        TlsStage stage = keys.stage();
        return new Clusters.Standing(
                self.hostId(),
                self.cluster(),
                self.generation(),
                state.revision(),
                session.currentMember()
                        .filter(member -> !member.isCutOff() && member.tlsStage() == stage)
                        .isPresent(),
                state.get(Kind.REMOVED.key(asker)).isPresent(),
                stage.label(),
                keys.credentials() == null
                        ? null
                        : JoinToken.of(keys.authority(), Instant.EPOCH).authority(),
                keys.serial(),
                keys.admitted.list().orElse(null),
                asker.isEmpty() ? null : new AddressExchange(session, keys).known());
    }

    Clusters.Backup backup() {
        if (session.state().revision() == 0) {
            session.member(); // Throws an error that explains why there is no cluster state.
        }
        session.currentMember()
                .ifPresent(member ->
                        member.stateCache().shown().toCompletableFuture().join());
        KvState state = session.state();
        Clusters.Backup plain = StateEntries.of(state).backup(session.identity().cluster());
        return session.hostKeys().covers(state)
                ? withEntries(plain, () -> session.hostKeys().encrypt(plain.entries()))
                : plain;
    }

    private StateEntries entriesOf(Clusters.Backup backup) {
        return StateEntries.of(withEntries(backup, () -> session.hostKeys().plain(backup.entries())));
    }

    private static Clusters.Backup withEntries(Clusters.Backup backup, FileTask<byte[]> entries) {
        return new Clusters.Backup(backup.cluster(), backup.revision(), backup.made(), FileTask.done(entries));
    }

    /**
     * Recreates the cluster state of a single host whose address has changed. A host that joins later would otherwise
     * find the former address in the Raft log.
     */
    void adoptNewAddress() throws IOException, InterruptedException {
        if (!session.hasMovedAlone()
                || !peers.others(ClusterState.of(session.state())).isEmpty()) {
            return;
        }
        Identity self = session.identity();
        recreateCluster(
                self.inGeneration(nextGeneration(self.generation(), List.of(), Instant.now())),
                last -> StateEntries.of(StateEntries.of(last).backup(self.cluster()))
                        .forNewRegistry(Set.of(self.hostId()), false),
                List.of());
    }

    /** Restores the backup that was placed in the data directory, if there is one. */
    boolean restorePending() throws IOException, InterruptedException {
        Path file = settings.data().resolve(Clusters.Backup.PENDING);
        if (!Files.exists(file)) {
            return false;
        }
        LOG.warn("restoring the backup in {}, as requested by 'stardust cluster restore --data'", file);
        recover(
                new Clusters.Recover(
                        true,
                        SealedJson.read(file, Clusters.Backup.KIND, Clusters.Backup.VERSION, Clusters.Backup.class)),
                false);
        Files.delete(file);
        return true;
    }

    /** @param waits whether to return only after the other hosts have joined */
    Clusters.Recovery recover(Clusters.Recover request, boolean waits) throws IOException, InterruptedException {
        Identity self = session.identity();
        Clusters.Backup source = request.backup() == null ? backup() : request.backup();
        if (!self.cluster().equals(source.cluster())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot restore the backup: it belongs to cluster " + source.cluster()
                            + ", whose chunks this node does not have. Restore it on a host of that cluster");
        }
        Map<String, String> others = peers.others();
        boolean knowsBetter = isLater(session.state().revision(), self.generation(), source);
        StateEntries saved = entriesOf(source);
        ClusterState savedState = saved.clusterState();
        peers.others(savedState)
                .forEach((id, address) -> others.merge(id, address, (own, then) -> knowsBetter ? own : then));
        List<Peers.Peer> living = peers.responding(others);
        if (living.stream().anyMatch(peer -> peer.standing().removed())) {
            throw new ClusterException(
                    ErrorCode.REFUSED, "cannot recover on this host: it was removed from the cluster");
        }

        if (request.backup() == null) {
            requireNoMajority(living);
        }
        Optional<Peers.Peer> ahead = ahead(status(""), living);
        StateEntries newest = ahead.map(
                        peer -> entriesOf(keys.client(peer.address()).ask(Clusters.BACKUP, null)))
                .orElseGet(() -> StateEntries.of(session.state()));
        String from = request.backup() != null
                ? "the backup of " + source.made()
                : ahead.map(peer -> newest.clusterState().hostName(peer.host())).orElse(settings.name());
        Set<String> hosts = new TreeSet<>(Set.of(self.hostId()));
        living.forEach(peer -> hosts.add(peer.host()));
        long generation = ahead.map(peer -> peer.standing().generation()).orElse(self.generation());
        StateEntries entries = (request.backup() == null
                        ? newest
                        : restored(saved, newest, isLater(newest.revision(), generation, source), hosts))
                .withAdmitted(keys.admitted.list().orElse(null));
        if (request.confirmed()) {
            List<List<Op>> parts = entries.forNewRegistry(hosts, request.backup() != null);
            recreateCluster(
                    self.inGeneration(nextGeneration(self.generation(), living, Instant.now())), last -> parts, living);
            session.member()
                    .maintenance()
                    .events()
                    .add("cluster", "", "the cluster state was recovered on this host, from " + from);
            if (waits) {
                awaitAll(hosts);
            }
        }
        return entries.outcome(from, hosts);
    }

    /** Merges a backup with the newest state. A state that is damaged or older than the backup proves no removals. */
    private StateEntries restored(StateEntries old, StateEntries newest, boolean isLater, Set<String> living) {
        StateEntries all = old.withoutTokens().withVmsOf(newest).withRenewedClonesOf(old);
        return isLater
                ? all.withoutRulesOfRemoved(newest).withUpkeepOf(newest).withNamesFor(living, newest, settings.name())
                : all.withNamesFor(living, old, settings.name());
    }

    /** Revisions restart in each generation, and a generation number is a timestamp. */
    private static boolean isLater(long revision, long generation, Clusters.Backup than) {
        return revision >= than.revision()
                || (revision > 0 && generation >= Instant.parse(than.made()).getEpochSecond());
    }

    /**
     * Returns the host with the newest cluster state, or empty if that is this node. Revisions are only comparable
     * within a generation.
     */
    static Optional<Peers.Peer> ahead(Clusters.Standing own, List<Peers.Peer> living) {
        return living.stream()
                .filter(peer -> NEWEST.compare(peer.standing(), own) > 0)
                .max(Comparator.comparing(Peers.Peer::standing, NEWEST));
    }

    /**
     * Returns a generation above all known ones. It follows the clock, so it also exceeds one that unreachable hosts
     * created.
     */
    static long nextGeneration(long own, List<Peers.Peer> living, Instant now) {
        long newest =
                living.stream().mapToLong(peer -> peer.standing().generation()).reduce(own, Math::max);
        return Math.max(newest + 1, now.getEpochSecond());
    }

    private void requireNoMajority(List<Peers.Peer> living) {
        if (status("").member()
                || living.stream().anyMatch(peer -> peer.standing().member())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "no recovery is needed: the cluster has a majority of its voters, or had one seconds ago."
                            + " To remove a lost host, run 'stardust node rm HOST'");
        }
    }

    private void recreateCluster(Identity next, Function<KvState, List<List<Op>>> entries, List<Peers.Peer> living)
            throws IOException, InterruptedException {
        // Suspend fencing first, while a quorum may still exist to record it.
        living.stream().filter(peer -> peer.standing().member()).forEach(peer -> keys.client(peer.address())
                .ask(Clusters.ADOPT, new Clusters.Keys(null, null)));
        session.currentMember().filter(member -> !member.isCutOff()).ifPresent(member -> member.maintenance()
                .rest(AuthorityInstaller.FENCING_PAUSE)
                .toCompletableFuture()
                .join());
        Nodes.Join here = new Nodes.Join(settings.bind() + ":" + settings.portBase());
        // In parallel: without a quorum, each node waits 13 s in vain while it shuts down.
        List<CompletableFuture<?>> aside = living.stream()
                .<CompletableFuture<?>>map(peer ->
                        Peers.inBackground(() -> keys.client(peer.address()).ask(Clusters.REJOIN, here)))
                .toList();
        session.createCluster(next, entries, () -> aside.forEach(CompletableFuture::join));
    }

    private void awaitAll(Set<String> hosts) throws InterruptedException {
        if (!RetryPolicy.POLL
                .within(Duration.ofNanos(JOINED_WITHIN_NS))
                .awaitInterruptibly(() -> session.stateCache().now().living().containsAll(hosts))) {
            throw new ClusterException(
                    ErrorCode.TIMEOUT,
                    "the cluster state was recovered, but not all hosts have rejoined yet: check 'stardust node"
                            + " ls' and their logs");
        }
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
