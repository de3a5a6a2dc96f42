package dev.stardust.scheduler.host;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.LeaseKeeper;
import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;

/**
 * Keeps a new leader from placing VMs on hosts that went down before its election. No lease expires without a leader,
 * so such a host looks alive for up to a whole lease. Living hosts renew their leases as soon as they see the new term.
 * The leader waits briefly for that, and lists the rest in {@link Kind#SILENT}. Not thread-safe.
 */
public final class SilentHosts {
    static final Duration REPORT_WAIT = Duration.ofSeconds(5);
    private static final int MAX_OPS = 500;

    private final StateCache stateCache;
    private long term = -1;
    private long electedNs;
    private CompletableFuture<?> writing = CompletableFuture.completedFuture(null);

    /** The last term in which all living hosts have reported, after which there is nothing to check. */
    private long completeTerm = -1;

    public SilentHosts(StateCache stateCache) {
        this.stateCache = stateCache;
    }

    /** Whether this node is the leader, and the cluster state does not yet show which hosts are silent. */
    public boolean arePending() {
        OptionalLong leads = stateCache.leaderTerm();
        if (leads.isEmpty() || leads.getAsLong() == completeTerm) {
            return false;
        }
        ClusterState state = stateCache.now();
        boolean pending = !corrections(state, leads.getAsLong()).isEmpty();
        if (!pending && state.all(Kind.SILENT).isEmpty()) {
            completeTerm = leads.getAsLong();
        }
        return pending;
    }

    /** Call a few times a second. A failed write needs no handling, because the next tick repeats it. */
    public void tick(long nowNs) {
        long leads = stateCache.leaderTerm().orElse(term);
        if (leads != term) {
            term = leads;
            electedNs = nowNs;
        }
        if (writing.isDone() && nowNs - electedNs >= REPORT_WAIT.toNanos() && arePending()) {
            writing = stateCache
                    .change("listing the silent hosts", state -> {
                        boolean current = stateCache.leaderTerm().equals(OptionalLong.of(leads));
                        return current
                                ? new Change<>(List.of(new Compare.InTerm(leads)), corrections(state, leads), null)
                                : new Change<>(List.of(), List.of(), null);
                    })
                    .toCompletableFuture();
        }
    }

    /** A node of 0.4 neither reports promptly nor knows the entries. */
    private List<Op> corrections(ClusterState state, long leads) {
        boolean enabled = state.allHaveLevel(HostEntry.SAFE_DEFAULTS_LEVEL);
        List<Op> ops = new ArrayList<>();
        for (String host : state.living()) {
            boolean silent = enabled && stateCache.hasNotReported(host, leads);
            if (silent != state.all(Kind.SILENT).containsKey(host) && ops.size() < MAX_OPS) {
                ops.add(
                        silent
                                ? new Op.Put(Kind.SILENT.key(host), "true", LeaseKeeper.leaseOf(host))
                                : Kind.SILENT.delete(host));
            }
        }
        return ops;
    }
}
