package dev.stardust.ops.node.member;

import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.LeaseListener;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.kv.RaftKvStore;
import dev.stardust.cluster.kv.WatchEvent;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.ring.RingMembership;
import dev.stardust.ops.cluster.HostNames;
import dev.stardust.ops.host.Liveness;
import dev.stardust.scheduler.host.Fence;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ShutdownEntry;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Registers this host in the cluster state and renews the lease that marks it as alive. It also remembers why the leases
 * of other hosts ended.
 */
final class HostLease implements Liveness {
    private static final Logger LOG = LoggerFactory.getLogger(HostLease.class);

    /** Limits the wait at shutdown, because the last nodes of a cluster to stop have no quorum. */
    private static final long RELEASE_TIMEOUT_MS = 3_000;

    private static final RetryPolicy REJOIN = RetryPolicy.POLL.withinSeconds(30);

    private static final int REPLICATION = 2;
    private static final int RING_WEIGHT = 1;

    private final String hostId;
    private final RaftKvStore kvStore;
    private final StateCache stateCache;
    private final Map<String, String> endReasons = new ConcurrentHashMap<>();
    private LeaseKeeper keeper;
    private volatile long validUntilNs;

    HostLease(String hostId, RaftKvStore kvStore, StateCache stateCache) {
        this.hostId = hostId;
        this.kvStore = kvStore;
        this.stateCache = stateCache;
    }

    /** Starts recording why leases end, until the result is closed. */
    AutoCloseable watchEnds() {
        return kvStore.watch("", event -> {
            if (event instanceof WatchEvent.LeaseEnded ended) {
                endReasons.put(ended.lease(), ended.reason());
            }
        });
    }

    @Override
    public Optional<String> whyLost(String host) {
        return Optional.ofNullable(endReasons.get(LeaseKeeper.leaseOf(host)));
    }

    /**
     * Writes the host entry and its first lease in one transaction, because a host without a lease counts as dead.
     *
     * @param fence is notified of each renewal; null if fencing is disabled
     * @param beforeReturn runs after the lease has ended, while the cluster still sees this host as dead
     */
    void acquire(ClusterState clusterState, HostEntry entry, Fence fence, Runnable beforeReturn)
            throws IOException, InterruptedException {
        String bootId = UUID.randomUUID().toString();
        long ttlMs = ClusterSetting.leaseLength(kvStore.now()).ttlMs();
        validUntilNs = Fence.nowNs() + TimeUnit.MILLISECONDS.toNanos(ttlMs);

        List<Op> register = new ArrayList<>(ShutdownEntry.end(clusterState, hostId));
        // Pekko admits no member while the one at the former address is unreachable and not known to be dead.
        clusterState
                .find(Kind.HOSTS, hostId)
                .filter(former -> !former.address().equals(entry.address()))
                .ifPresent(former -> register.add(new Op.Put(
                        HostDirectory.FORMER + hostId + "/" + former.address().raft(), Kind.HOSTS.write(former))));
        register.addAll(List.of(
                Kind.HOSTS.put(hostId, entry),
                Kind.STOPPED.delete(hostId),
                Kind.FENCED.put(hostId, false),
                Kind.COPIES.put(
                        hostId, stateCache.now().find(Kind.COPIES, hostId).orElse(ChunkReplicator.NONE)),
                new Op.LeaseRenew(LeaseKeeper.leaseOf(hostId), ttlMs),
                new Op.Put(LeaseKeeper.aliveKey(hostId), bootId, LeaseKeeper.leaseOf(hostId))));
        Components.await(
                "registering the host in the cluster state",
                new HostNames(stateCache).take(entry.name(), hostId, register));
        keeper = LeaseKeeper.start(
                kvStore, hostId, bootId, ClusterSetting::leaseLength, Fence::nowNs, new LeaseListener() {
                    @Override
                    public void confirmedUntil(long untilNs) {
                        validUntilNs = untilNs;
                        Measurements.count(Measurements.Counted.LEASE_RENEWALS, 1);
                        if (fence != null) {
                            fence.confirmedUntil(untilNs);
                        }
                    }

                    @Override
                    public void lost() {
                        Measurements.count(Measurements.Counted.LEASE_LOSSES, 1);
                        LOG.warn(
                                "this host was taken for dead because its lease expired; its VMs that cannot fail over keep running");
                        validUntilNs = Fence.nowNs();
                        beforeReturn.run();
                    }
                });
    }

    /** Adds this host to the hash ring, so that it receives its share of the chunks. */
    CompletionStage<?> joinRing() {
        return new RingMembership(kvStore).join(hostId, RING_WEIGHT, REPLICATION);
    }

    @Override
    public Duration leaseRemaining() {
        return Duration.ofNanos(Math.max(0, validUntilNs - Fence.nowNs()));
    }

    @Override
    public boolean lacksMajority() {
        return isCutOff() || !kvStore.reachesMajority();
    }

    @Override
    public boolean isCutOff() {
        return Fence.nowNs() - validUntilNs > 0;
    }

    @Override
    public CompletionStage<?> rejoined() {
        return REJOIN.repeatUntil(dead -> !dead, () -> stateCache.confirmed().thenApply(state -> state.filter(
                                clusterState -> !clusterState.living().contains(hostId))
                        .isPresent()))
                .thenAccept(dead -> {
                    if (dead) {
                        throw new ClusterException(
                                ErrorCode.REFUSED,
                                "this node was taken for dead and is still rejoining its cluster, so nothing was done: try again, or use another node");
                    }
                });
    }

    void stopRenewing() {
        keeper.close();
    }

    /** Releases the lease at shutdown, so that other hosts see this one as stopped and not as dead. */
    void release() throws InterruptedException {
        if (isCutOff()) {
            stopRenewing(); // No majority would confirm the release.
            return;
        }
        Op stopped = Kind.STOPPED.put(hostId, Long.toString(System.currentTimeMillis()));
        // The lease ends early, before any fencing timer has stopped a VM.
        Op unfenced = Kind.FENCED.put(hostId, false);
        try {
            keeper.release("given back", stopped, unfenced)
                    .toCompletableFuture()
                    .get(RELEASE_TIMEOUT_MS, TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            LOG.info("cannot notify the cluster that this node is stopping: {}", Causes.text(e));
        }
    }
}
