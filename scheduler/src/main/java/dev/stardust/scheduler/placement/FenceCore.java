package dev.stardust.scheduler.placement;

import dev.stardust.cluster.registry.Change;
import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * When a host's guarded workers are killed, and what the registry may say of that: a plain state machine. The registry says that a host
 * is fenced only while its timers are set; they are cleared only when it is known to say so no more.
 */
public final class FenceCore {
    /** What a killed process may take to be gone. */
    public static final long KILL_BUDGET_NS = TimeUnit.SECONDS.toNanos(1);

    /** Timers are not set for a lease that is about to end. */
    private static final long LEAST_LEFT_NS = TimeUnit.SECONDS.toNanos(5);

    /** A node enters itself as not fenced. */
    private boolean armed;

    private boolean known = true;
    private long leaseUntilNs;

    /** The lease lives at least until then. */
    public void confirmed(long untilNs) {
        leaseUntilNs = untilNs;
    }

    /** When the workers are to be killed; {@link DeadManTimer#NEVER} for not at all. */
    public long deadlineNs() {
        return armed ? leaseUntilNs - KILL_BUDGET_NS : DeadManTimer.NEVER;
    }

    /** Whether they are at some time. */
    public boolean isArmed() {
        return armed;
    }

    /** Whether a guarded VM may run now. */
    public boolean allows(long nowNs) {
        return !armed || nowNs < deadlineNs();
    }

    /** What the registry is to be told, once all workers have heard the deadline; empty if that is nothing. */
    public Optional<Boolean> next(boolean wanted, long nowNs) {
        if ((known && armed == wanted) || (wanted && leaseUntilNs - nowNs < LEAST_LEFT_NS)) {
            return Optional.empty();
        }
        known = false;
        armed = true;
        return Optional.of(wanted);
    }

    /** The registry says that now. */
    public void written(boolean fenced) {
        armed = fenced;
        known = true;
    }

    /** What has the registry say it; one that was sent before cannot apply after it. */
    public static Change<Boolean> change(Picture picture, String host, boolean fenced) {
        return new Change<>(
                List.of(picture.unchanged(Kind.FENCED, host)), List.of(Kind.FENCED.put(host, fenced)), fenced);
    }
}
