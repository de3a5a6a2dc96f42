package dev.stardust.cluster.kv;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Decides which leases the leader expires: those that it has seen unrenewed for their TTL plus a margin. Time observed
 * as a follower counts too, because a renewal is sent before any node sees it. Each expiry is conditional on the term
 * and the observed revision, so a late decision does not apply.
 *
 * <p>Hosts cannot renew during an election, and renewals may be queued while this process is paused. After either
 * event, each lease gets at least half its TTL, which allows two renewals. A lease whose time had run out gets its full
 * TTL again.
 */
public final class LeaseExpirerCore {
    private record Seen(long renewRevision, long sinceNs) {}

    private final long marginMs;
    private final long longestGapNs;
    private final Supplier<String> requestIds;
    private final Map<String, Seen> seen = new HashMap<>();
    private OptionalLong term = OptionalLong.empty();
    private long lastTickNs;

    /**
     * Creates an expirer that has seen no leases yet.
     *
     * @param marginMs added to each TTL to allow for clock drift
     * @param longestGapMs a longer gap between two ticks means that this process was paused
     */
    public LeaseExpirerCore(long marginMs, long longestGapMs, Supplier<String> requestIds) {
        this.marginMs = marginMs;
        this.longestGapNs = TimeUnit.MILLISECONDS.toNanos(longestGapMs);
        this.requestIds = requestIds;
    }

    /**
     * Checks the leases. Call a few times a second.
     *
     * @param currentTerm the term in which this node is the leader; empty if it is not
     * @param leases the live leases as this node knows them
     * @return the transactions to commit; each may be returned again after another TTL
     */
    public List<Txn> tick(long nowNs, OptionalLong currentTerm, List<KvStore.LeaseView> leases) {
        if (!currentTerm.equals(term) || nowNs - lastTickNs > longestGapNs) {
            leases.forEach(lease ->
                    seen.computeIfPresent(lease.lease(), (id, before) -> withGracePeriod(before, lease, nowNs)));
            term = currentTerm;
        }
        lastTickNs = nowNs;
        Set<String> living = new HashSet<>();
        List<Txn> ends = new ArrayList<>();
        for (KvStore.LeaseView lease : leases) {
            living.add(lease.lease());
            Seen before = seen.get(lease.lease());
            if (before == null || before.renewRevision() != lease.renewRevision()) {
                seen.put(lease.lease(), new Seen(lease.renewRevision(), nowNs));
            } else if (term.isPresent()
                    && nowNs - before.sinceNs() >= TimeUnit.MILLISECONDS.toNanos(lease.ttlMs() + marginMs)) {
                ends.add(end(lease));
                seen.remove(lease.lease());
            }
        }
        seen.keySet().retainAll(living);
        return ends;
    }

    private static Seen withGracePeriod(Seen before, KvStore.LeaseView lease, long nowNs) {
        long ttlNs = TimeUnit.MILLISECONDS.toNanos(lease.ttlMs());
        long ageNs = nowNs - before.sinceNs();
        return new Seen(before.renewRevision(), ageNs >= ttlNs ? nowNs : nowNs - Math.min(ageNs, ttlNs / 2));
    }

    private Txn end(KvStore.LeaseView lease) {
        return new Txn(
                requestIds.get(),
                List.of(
                        new Compare.InTerm(term.getAsLong()),
                        new Compare.LeaseAtRevision(lease.lease(), lease.renewRevision())),
                List.of(new Op.LeaseEnd(lease.lease(), "not renewed for " + (lease.ttlMs() + marginMs) + " ms")));
    }
}
