package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Acquires and renews a host's lease, which shows the cluster that the host is alive. It runs {@link LeaseKeeperCore}
 * on a thread.
 */
public final class LeaseKeeper implements AutoCloseable {
    /** The key prefix for removed hosts, which can no longer get a lease. */
    public static final String REMOVED = "removed/";

    private static final Logger LOG = LoggerFactory.getLogger(LeaseKeeper.class);

    private static final long MAX_TICK_MS = 250;

    private final KvStore kvStore;
    private final Function<KvState, LeaseLength> length;
    private final LongSupplier clockNs;
    private final LeaseListener listener;
    private final LeaseKeeperCore core;
    private final String lease;
    private final Compare ours;
    private final Lane lane = Background.dedicatedLane("lease-keeper");

    /** The latest Raft term that this node knows. */
    private long term;

    private LeaseKeeper(
            KvStore kvStore,
            String hostId,
            String bootId,
            Function<KvState, LeaseLength> length,
            LongSupplier clockNs,
            LeaseListener listener) {
        this.kvStore = kvStore;
        this.length = length;
        this.clockNs = clockNs;
        this.listener = listener;
        this.lease = leaseOf(hostId);
        this.ours = new Compare.HasValue(aliveKey(hostId), bootId);
        this.core = new LeaseKeeperCore(
                lease, aliveKey(hostId), bootId, length.apply(kvStore.now()).ttlMs(), () -> UUID.randomUUID()
                        .toString());
    }

    /** Id of a host's lease. */
    public static String leaseOf(String hostId) {
        return "host-" + hostId;
    }

    /** Returns the key that exists while the host's lease is valid. Its value is the boot id. */
    public static String aliveKey(String hostId) {
        return "alive/" + hostId;
    }

    /**
     * Acquires the lease and renews it every quarter of {@code ttlMs} until closed.
     *
     * @param bootId unique to this process, so that it notices when a later process takes the lease over
     * @param clockNs a monotonic clock, preferably one that keeps running while the host is suspended
     */
    public static LeaseKeeper start(
            KvStore kvStore, String hostId, String bootId, long ttlMs, LongSupplier clockNs, LeaseListener listener) {
        if (ttlMs < 100) {
            throw new IllegalArgumentException("a lease TTL of " + ttlMs + " ms is too short: the minimum is 100 ms");
        }
        return start(kvStore, hostId, bootId, state -> new LeaseLength(ttlMs, List.of()), clockNs, listener);
    }

    /** Keeps a lease whose length depends on the cluster state. */
    public static LeaseKeeper start(
            KvStore kvStore,
            String hostId,
            String bootId,
            Function<KvState, LeaseLength> length,
            LongSupplier clockNs,
            LeaseListener listener) {
        LeaseKeeper keeper = new LeaseKeeper(kvStore, hostId, bootId, length, clockNs, listener);
        long tickMs = Math.min(MAX_TICK_MS, length.apply(kvStore.now()).ttlMs() / 16);
        keeper.lane.every(0, tickMs, "renewing the lease", keeper::tick);
        return keeper;
    }

    private void tick() {
        runLogged(() -> {
            long latest = Math.max(kvStore.now().term(), kvStore.leaderTerm().orElse(0));
            if (latest > term) {
                term = latest;
                core.renewSoon(); // A new leader places nothing on this host until it has seen a renewal.
            }
            core.use(length.apply(kvStore.now()));
            run(core.tick(clockNs.getAsLong()));
        });
    }

    private void run(List<LeaseKeeperCore.Effect> effects) {
        for (LeaseKeeperCore.Effect effect : effects) {
            if (effect instanceof LeaseKeeperCore.Effect.Send send) {
                // Renew only if responses can arrive. An unconfirmed renewal would only delay the failover of this
                // host's VMs.
                var unused = kvStore.heard()
                        .thenComposeAsync(heard -> kvStore.renew(send.txn()), lane::offer)
                        // The reason for a refusal may be a new length that this node has not seen yet.
                        .thenCompose(result -> result.applied()
                                ? CompletableFuture.completedStage(result)
                                : kvStore.current().thenApply(state -> result))
                        .whenComplete((result, error) -> lane.offer(() -> answered(send.attempt(), result, error)));
            } else if (effect instanceof LeaseKeeperCore.Effect.Confirmed confirmed) {
                runLogged(() -> listener.confirmedUntil(confirmed.untilNs()));
            } else if (effect instanceof LeaseKeeperCore.Effect.Lost) {
                LOG.warn("the cluster has ended the lease {}", lease);
                runLogged(listener::lost);
            }
        }
    }

    private void answered(long attempt, TxnResult result, Throwable error) {
        if (error != null) {
            LOG.warn("the renewal of lease {} was not confirmed: {}", lease, error.getMessage());
            core.failed(attempt);
        } else {
            core.use(length.apply(kvStore.now()));
            run(core.answered(attempt, result.applied()));
        }
    }

    /** Catches exceptions, so that one failure does not stop the renewals. */
    private void runLogged(Runnable call) {
        try {
            call.run();
        } catch (RuntimeException e) {
            LOG.error("unexpected error while renewing lease {}", lease, e);
        }
    }

    /**
     * Stops renewing and ends the lease immediately, for a host that shuts down gracefully.
     *
     * @param with further operations for the same transaction
     */
    public CompletionStage<TxnResult> release(String reason, Op... with) {
        close();
        List<Op> ops = new ArrayList<>(List.of(with));
        ops.add(new Op.LeaseEnd(lease, reason));
        return kvStore.commit(new Txn(UUID.randomUUID().toString(), List.of(ours), ops));
    }

    /** Stops renewing. The lease stays valid until it expires. */
    @Override
    public void close() {
        lane.shutdownNow();
    }
}
