package dev.stardust.cluster.registry;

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
 * Which leases the leader ends: those whose renew revision it has itself seen unchanged for their ttl and a margin, also
 * while it still followed: a renewal is sent before any node sees it. The end is conditional on the term and on the
 * revision that was looked at, so a late decision does not apply.
 *
 * <p>Nobody could renew during an election, and renewals may be waiting behind a process that was not running for a while.
 * After either each lease has half its ttl at least, which is two renewals; one whose time was over has all of it again.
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
     * A leader that has seen nothing yet.
     *
     * @param marginMs added to each ttl: how much clocks may differ in rate over a ttl
     * @param longestGapMs a longer time between two ticks means that this process was stopped
     */
    public LeaseExpirerCore(long marginMs, long longestGapMs, Supplier<String> requestIds) {
        this.marginMs = marginMs;
        this.longestGapNs = TimeUnit.MILLISECONDS.toNanos(longestGapMs);
        this.requestIds = requestIds;
    }

    /**
     * Looks at the leases; to be called a few times a second.
     *
     * @param currentTerm the term in which this node leads, empty when it does not
     * @param leases the living leases as this node knows them
     * @return transactions to commit; each may be asked for again after another ttl
     */
    public List<Txn> tick(long nowNs, OptionalLong currentTerm, List<Registry.LeaseView> leases) {
        if (!currentTerm.equals(term) || nowNs - lastTickNs > longestGapNs) {
            leases.forEach(lease -> seen.computeIfPresent(lease.lease(), (id, before) -> spared(before, lease, nowNs)));
            term = currentTerm;
        }
        lastTickNs = nowNs;
        Set<String> living = new HashSet<>();
        List<Txn> ends = new ArrayList<>();
        for (Registry.LeaseView lease : leases) {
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

    private static Seen spared(Seen before, Registry.LeaseView lease, long nowNs) {
        long ttlNs = TimeUnit.MILLISECONDS.toNanos(lease.ttlMs());
        long ageNs = nowNs - before.sinceNs();
        return new Seen(before.renewRevision(), ageNs >= ttlNs ? nowNs : nowNs - Math.min(ageNs, ttlNs / 2));
    }

    private Txn end(Registry.LeaseView lease) {
        return new Txn(
                requestIds.get(),
                List.of(
                        new Compare.InTerm(term.getAsLong()),
                        new Compare.LeaseAtRevision(lease.lease(), lease.renewRevision())),
                List.of(new Op.LeaseEnd(lease.lease(), "not renewed for " + (lease.ttlMs() + marginMs) + " ms")));
    }
}
