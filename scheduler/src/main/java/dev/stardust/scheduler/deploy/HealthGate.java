package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.Update;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * Decides whether a VM that a rolling update started has become healthy or has failed. The caller supplies the VM's
 * status and the time, from any monotonic clock.
 */
public final class HealthGate {
    private static final long NOT_YET = Long.MAX_VALUE;

    private final Update update;
    private final ResolvedSpec spec;
    private final int deadlineS;
    private final long deadlineMs;
    private final int earlierRestarts;
    private long healthySinceMs = NOT_YET;

    /** @param earlierRestarts the automatic restarts before a live change, which are no failure */
    public HealthGate(Update update, ResolvedSpec spec, long nowMs, int earlierRestarts) {
        this.earlierRestarts = earlierRestarts;
        this.update = update;
        this.spec = spec;
        HealthCheck check = spec.workload() == null ? null : spec.workload().health();
        deadlineS = update.deadlineS() + (check == null ? 0 : check.graceS());
        deadlineMs = nowMs + TimeUnit.SECONDS.toMillis(deadlineS);
    }

    /** Returns a gate for a VM with a health check. Its deadline leaves the check enough time to pass or fail. */
    public static HealthGate untilVerdict(ResolvedSpec spec, int bootS, long nowMs, int earlierRestarts) {
        return untilVerdict(spec, bootS, 0, nowMs, earlierRestarts);
    }

    /** Also requires the VM to stay healthy for {@code healthyS}. */
    public static HealthGate untilVerdict(ResolvedSpec spec, int bootS, int healthyS, long nowMs, int earlierRestarts) {
        HealthCheck check = spec.workload() == null ? null : spec.workload().health();
        int checksS = check == null ? 0 : check.retries() * (check.intervalS() + check.timeoutS());
        return new HealthGate(new Update(1, healthyS, bootS + checksS, false, false), spec, nowMs, earlierRestarts);
    }

    /**
     * Returns the result, or empty while it is undecided.
     *
     * @param view the VM's status; null if its host reports none
     */
    public Optional<VmReply> observe(VmView view, long nowMs) {
        if (view != null && view.guest().health().equals("unhealthy")) {
            return failed(view.guest().whyUnhealthy());
        }
        if (view != null
                && (view.restarts() > earlierRestarts
                        || view.in(VmState.STOPPING, VmState.STOPPED, VmState.ENDED, VmState.FAILED))) {
            return failed("it exited" + (view.cause().isEmpty() ? "" : ": " + view.cause()));
        }

        healthySinceMs = view != null && isHealthy(view) ? Math.min(healthySinceMs, nowMs) : NOT_YET;
        if (healthySinceMs == NOT_YET) {
            return nowMs < deadlineMs
                    ? Optional.empty()
                    : failed("it did not become healthy within " + deadlineS + " s");
        }
        return nowMs - healthySinceMs < TimeUnit.SECONDS.toMillis(update.healthyS())
                ? Optional.empty()
                : Optional.of(VmReply.done(spec.name()));
    }

    private boolean isHealthy(VmView view) {
        boolean checked = spec.workload() != null && spec.workload().health() != null;
        boolean up = view.in(VmState.RUNNING, VmState.OUTGOING)
                && (spec.linux() == null || (view.guest().ready() && StartGate.hasStarted(view)));
        return (up || view.in(VmState.SLEEPING))
                && (!checked || view.guest().health().equals("healthy"));
    }

    private Optional<VmReply> failed(String why) {
        return Optional.of(VmReply.failed(spec.name(), ErrorCode.INTERNAL, why));
    }
}
