package dev.stardust.cluster.kv;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;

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

    private record Sent(long untilNs, boolean grant, LeaseLength length) {}

    private final String lease;
    private final String aliveKey;
    private final String removedKey;
    private final String bootId;
    private final Supplier<String> requestIds;
    private final Map<Long, Sent> underWay = new HashMap<>();
    private LeaseLength length;

    /** The end of the lease according to the last attempt, which the host may rely on at any time. */
    private long requestedUntilNs;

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
        this.length = new LeaseLength(ttlMs, List.of());
        this.requestIds = requestIds;
    }

    /** Sets the length of the lease. A change makes the next tick renew. */
    public void use(LeaseLength next) {
        started &= next.equals(length);
        length = next;
    }

    /** Makes the next tick renew, unless the lease has yet to be granted. */
    void renewSoon() {
        started &= !held;
    }

    /** Call frequently. Sends a renewal every quarter of the TTL, even if earlier attempts have no response yet. */
    public List<Effect> tick(long nowNs) {
        if (started && nowNs - nextSendNs < 0) {
            return List.of();
        }
        started = true;
        nextSendNs = nowNs + TimeUnit.MILLISECONDS.toNanos(length.ttlMs()) / 4;
        // A lease shrinks only as time passes, because the host's fence relies on the earlier renewals.
        long leftMs = attempts == 0 ? 0 : -Math.floorDiv(nowNs - requestedUntilNs, TimeUnit.MILLISECONDS.toNanos(1));
        long ttlMs = Math.max(length.ttlMs(), leftMs);
        requestedUntilNs = nowNs + TimeUnit.MILLISECONDS.toNanos(ttlMs);
        long attempt = ++attempts;
        underWay.put(attempt, new Sent(requestedUntilNs, !held, length));
        return List.of(new Effect.Send(attempt, held ? renewal(ttlMs) : grant(ttlMs)));
    }

    private Txn grant(long ttlMs) {
        return new Txn(
                requestIds.get(),
                conditions(new Compare.Absent(removedKey)),
                List.of(new Op.LeaseRenew(lease, ttlMs), new Op.Put(aliveKey, bootId, lease)));
    }

    /** Renews only the lease that this process was granted, so that an expired lease is never revived unnoticed. */
    private Txn renewal(long ttlMs) {
        return new Txn(
                requestIds.get(),
                conditions(new Compare.LeaseAlive(lease), new Compare.HasValue(aliveKey, bootId)),
                List.of(new Op.LeaseRenew(lease, ttlMs)));
    }

    private List<Compare> conditions(Compare... own) {
        return Stream.concat(Stream.of(own), length.conditions().stream()).toList();
    }

    /** Records an attempt's result. If it did not apply, first pass the cluster's current length to {@link #use}. */
    public List<Effect> answered(long attempt, boolean applied) {
        Sent sent = underWay.remove(attempt);
        if (sent == null) {
            return List.of();
        }
        if (!applied) {
            return sent.grant() || !sent.length().equals(length) ? List.of() : lost();
        }
        held = true;
        List<Effect> effects = new ArrayList<>(1);
        long until = sent.untilNs();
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
