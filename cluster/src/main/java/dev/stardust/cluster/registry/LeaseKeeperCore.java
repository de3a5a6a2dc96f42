package dev.stardust.cluster.registry;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Decides when a host renews its lease, and until when the lease is certainly valid. The validity counts from the time
 * a renewal was sent, because the leader can only start counting later.
 */
public final class LeaseKeeperCore {
    /** An action for the caller to perform. */
    public sealed interface Effect {
        /** Commit the transaction, and report the result under this attempt number. */
        record Send(long attempt, Txn txn) implements Effect {}

        record Confirmed(long untilNs) implements Effect {}

        record Lost() implements Effect {}
    }

    private record Sent(long atNs, boolean grant) {}

    private final String lease;
    private final String aliveKey;
    private final String removedKey;
    private final String bootId;
    private final long ttlMs;
    private final Supplier<String> requestIds;
    private final Map<Long, Sent> underWay = new HashMap<>();
    private boolean held;
    private boolean confirmed;
    private long untilNs;
    private boolean started;
    private long nextSendNs;
    private long attempts;

    public LeaseKeeperCore(String lease, String aliveKey, String bootId, long ttlMs, Supplier<String> requestIds) {
        this.lease = lease;
        this.aliveKey = aliveKey;
        this.removedKey = LeaseKeeper.REMOVED + aliveKey.substring(aliveKey.indexOf('/') + 1);
        this.bootId = bootId;
        this.ttlMs = ttlMs;
        this.requestIds = requestIds;
    }

    /** Call frequently. Sends a renewal every quarter of the TTL, even if earlier attempts have no response yet. */
    public List<Effect> tick(long nowNs) {
        if (started && nowNs - nextSendNs < 0) {
            return List.of();
        }
        started = true;
        nextSendNs = nowNs + TimeUnit.MILLISECONDS.toNanos(ttlMs) / 4;
        long attempt = ++attempts;
        underWay.put(attempt, new Sent(nowNs, !held));
        return List.of(new Effect.Send(attempt, held ? renewal() : grant()));
    }

    private Txn grant() {
        return new Txn(
                requestIds.get(),
                List.of(new Compare.Absent(removedKey)),
                List.of(new Op.LeaseRenew(lease, ttlMs), new Op.Put(aliveKey, bootId, lease)));
    }

    /** Renews only the lease that this process was granted, so that an expired lease is never revived unnoticed. */
    private Txn renewal() {
        return new Txn(
                requestIds.get(),
                List.of(new Compare.LeaseAlive(lease), new Compare.HasValue(aliveKey, bootId)),
                List.of(new Op.LeaseRenew(lease, ttlMs)));
    }

    public List<Effect> answered(long attempt, boolean applied) {
        Sent sent = underWay.remove(attempt);
        if (sent == null) {
            return List.of();
        }
        if (!applied) {
            return sent.grant() ? List.of() : lost();
        }
        held = true;
        List<Effect> effects = new ArrayList<>(1);
        long until = sent.atNs() + TimeUnit.MILLISECONDS.toNanos(ttlMs);
        if (!confirmed || until - untilNs > 0) {
            confirmed = true;
            untilNs = until;
            effects.add(new Effect.Confirmed(until));
        }
        return effects;
    }

    /** Records that an attempt's result is unknown. Such an attempt confirms nothing. */
    public void failed(long attempt) {
        underWay.remove(attempt);
    }

    private List<Effect> lost() {
        held = false;
        confirmed = false;
        underWay.clear();
        started = false; // The next tick requests a new lease.
        return List.of(new Effect.Lost());
    }
}
