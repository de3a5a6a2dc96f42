package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.RunView;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.Startup;
import dev.stardust.vm.state.VmEntry;
import java.time.Duration;
import java.util.Optional;

/**
 * Decides whether a VM that a request has started stays up for a short time. An exit with code 0 is no crash, and neither
 * is the failure of a job or a one-off command. The gate does not wait for a health check, or for a command that
 * continues from saved memory.
 */
public final class CrashGate implements VmWatch.Gate {
    /** Stands for a number of earlier restarts that the caller does not know. */
    public static final int UNKNOWN = Integer.MAX_VALUE;

    private static final long NOT_YET = Long.MAX_VALUE;

    private final VmEntry vm;
    private final Duration settle;
    private final boolean hasMoved;

    /** Whether the VM may still be down for its move, which looks the same as a crash with a pending restart. */
    private boolean awaitsStart;

    private int earlierRestarts;
    private long upSinceMs = NOT_YET;

    private CrashGate(VmEntry vm, Duration settle, boolean hasMoved, int earlierRestarts) {
        this.vm = vm;
        this.settle = settle;
        this.hasMoved = hasMoved;
        awaitsStart = hasMoved;
        this.earlierRestarts = earlierRestarts;
    }

    /** Returns the gate for a VM whose host has confirmed the start. */
    public static CrashGate afterStart(VmEntry vm) {
        return new CrashGate(vm, StartGate.SETTLE, false, UNKNOWN);
    }

    /**
     * Returns the gate for a VM that starts by itself once it has moved.
     *
     * @param settle how long the VM must stay up
     * @param earlierRestarts its automatic restarts before the move
     */
    public static CrashGate afterMove(VmEntry vm, Duration settle, int earlierRestarts) {
        return new CrashGate(vm, settle, true, earlierRestarts);
    }

    @Override
    public Optional<VmReply> observe(VmView view, long nowMs) {
        if (view == null || vm.ruled().has(Startup.Role.JOB) || vm.oneOffOf() != null || vm.passing() != null) {
            return view != null && view.in(VmState.FAILED) ? crashed(view) : passed();
        }
        earlierRestarts = Math.min(earlierRestarts, view.restarts());
        if (view.rests()) {
            return whileDown(view);
        }
        awaitsStart &= view.in(VmState.INCOMING);
        if (view.in(VmState.STARTING, VmState.STOPPING, VmState.INCOMING)) {
            return Optional.empty();
        }
        // A long run resets the count, but the target of a move knows only the crashes since the move.
        RunView.Crash crash = view.run() == null ? null : view.run().after();
        if (view.restarts() > earlierRestarts || (hasMoved && crash != null)) {
            return failed("it exited, and its restart policy has started it again"
                    + (crash == null ? "" : ": " + crash.reason()));
        }
        if (!StartGate.applies(vm.spec())
                || view.in(VmState.PAUSED, VmState.SLEEPING)
                || view.guest().resumed() != null) {
            return passed();
        }
        upSinceMs = StartGate.hasStarted(view) ? Math.min(upSinceMs, nowMs) : NOT_YET;
        return upSinceMs != NOT_YET && nowMs - upSinceMs >= settle.toMillis() ? passed() : Optional.empty();
    }

    private Optional<VmReply> whileDown(VmView view) {
        boolean notStartedYet = view.operation() != null || (view.toRun() && view.restarts() == earlierRestarts);
        if (awaitsStart && notStartedYet && !view.in(VmState.FAILED)) {
            return Optional.empty();
        }
        return StartGate.stopOf(view).isPresent() || StartGate.hasCompleted(view) ? passed() : crashed(view);
    }

    private Optional<VmReply> passed() {
        return Optional.of(VmReply.done(vm.spec().name()));
    }

    private Optional<VmReply> crashed(VmView view) {
        return failed((view.in(VmState.FAILED) ? "it failed: " : "it exited: ") + view.reason());
    }

    private Optional<VmReply> failed(String why) {
        return Optional.of(VmReply.failed(vm.spec().name(), ErrorCode.REFUSED, why));
    }
}
