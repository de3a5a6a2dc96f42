package dev.stardust.scheduler.placement;

import dev.stardust.cluster.kv.Change;
import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * The state machine of host fencing, which decides when the workers of failover-enabled VMs are killed. The cluster
 * state may record a host as fenced only while its kill timers are set. The timers are cleared only after that record
 * is known to be withdrawn.
 */
public final class FenceCore {
    /** The time allowed for a killed process to exit. */
    public static final long KILL_BUDGET_NS = TimeUnit.SECONDS.toNanos(1);

    /** The time allowed for the confirmation of a renewal. */
    private static final long RENEWAL_NS = TimeUnit.SECONDS.toNanos(1);

    private long leaseNs = TimeUnit.SECONDS.toNanos(12);

    /** Initially false, because a node registers itself as not fenced. */
    private boolean armed;

    private boolean known = true;
    private long leaseUntilNs;

    /** Records that the lease is valid until at least {@code untilNs}. */
    public void confirmed(long untilNs) {
        leaseUntilNs = untilNs;
    }

    /** Sets the length of the lease. */
    public void leaseLasts(long ms) {
        leaseNs = TimeUnit.MILLISECONDS.toNanos(ms);
    }

    /** Timers are not set if they could fire before the next renewal, which follows within a quarter of the lease. */
    private long leastLeftNs() {
        return leaseNs / 4 + RENEWAL_NS + KILL_BUDGET_NS;
    }

    /** Returns when the workers must be killed, or {@link DeadManTimer#NEVER}. */
    public long deadlineNs() {
        return armed ? leaseUntilNs - KILL_BUDGET_NS : DeadManTimer.NEVER;
    }

    /** Whether the kill timers are set. */
    public boolean isArmed() {
        return armed;
    }

    /** Whether a failover-enabled VM may run now. */
    public boolean allows(long nowNs) {
        return !armed || nowNs < deadlineNs();
    }

    /**
     * Returns the fenced flag to write to the cluster state once all workers have the deadline; empty if no write is
     * needed.
     */
    public Optional<Boolean> next(boolean wanted, long nowNs) {
        if ((known && armed == wanted) || (wanted && leaseUntilNs - nowNs < leastLeftNs())) {
            return Optional.empty();
        }
        known = false;
        armed = true;
        return Optional.of(wanted);
    }

    /** Records that the cluster state now holds this flag. */
    public void written(boolean fenced) {
        armed = fenced;
        known = true;
    }

    /** Returns the transaction that writes the flag. An earlier write that is still in flight cannot apply after it. */
    public static Change<Boolean> change(ClusterState state, String host, boolean fenced) {
        return new Change<>(
                List.of(state.unchanged(Kind.FENCED, host)), List.of(Kind.FENCED.put(host, fenced)), fenced);
    }
}
