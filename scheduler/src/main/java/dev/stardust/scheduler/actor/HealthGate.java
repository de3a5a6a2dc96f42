package dev.stardust.scheduler.actor;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Update;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/** Whether a VM that an update has started is well: a plain state machine. Times are of any clock that never goes back. */
final class HealthGate {
    private static final long NOT_YET = Long.MAX_VALUE;

    private final Update update;
    private final ResolvedSpec spec;
    private final long deadlineMs;
    private long wellSinceMs = NOT_YET;

    HealthGate(Update update, ResolvedSpec spec, long nowMs) {
        this.update = update;
        this.spec = spec;
        deadlineMs = nowMs + TimeUnit.SECONDS.toMillis(update.deadlineS());
    }

    /**
     * The verdict; empty while there is none.
     *
     * @param view null if its host says nothing of it
     */
    Optional<VmReply> sees(VmView view, long nowMs) {
        if (view != null
                && (view.restarts() > 0 || view.in(VmState.STOPPING, VmState.STOPPED, VmState.ENDED, VmState.FAILED))) {
            return failed("it has ended" + (view.reason().isEmpty() ? "" : ": " + view.reason()));
        }
        if (view != null && view.guest().health().equals("unhealthy")) {
            return failed("its health check fails");
        }
        wellSinceMs = view != null && isWell(view) ? Math.min(wellSinceMs, nowMs) : NOT_YET;
        if (wellSinceMs == NOT_YET) {
            return nowMs < deadlineMs ? Optional.empty() : failed("it is not well after " + update.deadlineS() + " s");
        }
        return nowMs - wellSinceMs < TimeUnit.SECONDS.toMillis(update.healthyS())
                ? Optional.empty()
                : Optional.of(VmReply.done(spec.name()));
    }

    private boolean isWell(VmView view) {
        boolean checked = spec.workload() != null && spec.workload().health() != null;
        return view.in(VmState.RUNNING, VmState.OUTGOING)
                && (spec.linux() == null || view.guest().ready())
                && (!checked || view.guest().health().equals("healthy"));
    }

    private Optional<VmReply> failed(String why) {
        return Optional.of(VmReply.failed(spec.name(), ErrorCode.INTERNAL, why));
    }
}
