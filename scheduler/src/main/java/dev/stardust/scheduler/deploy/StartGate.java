package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.upgrade.OldValues;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** Decides whether a VM's volumes were mounted and its command has started. As in Docker, a command that has exited again has started. */
public final class StartGate {
    /** How long a guest may take to boot. */
    public static final int BOOT_S = 300;

    /** A command that fails at once has exited after this time. */
    public static final Duration SETTLE = Duration.ofMillis(500);

    /** How long to wait for a VM to stop after its command has exited. */
    public static final Duration SHUTDOWN = Duration.ofSeconds(30);

    /** The exit codes for a failed set-up, a program that cannot be executed, and one that does not exist. */
    private static final Set<Integer> NOT_STARTED = Set.of(125, 126, 127);

    private final ResolvedSpec vm;
    private final int bootS;
    private final long deadlineMs;

    public StartGate(ResolvedSpec vm, long nowMs) {
        this(vm, BOOT_S, nowMs);
    }

    public StartGate(ResolvedSpec vm, int bootS, long nowMs) {
        this.vm = vm;
        this.bootS = bootS;
        deadlineMs = nowMs + TimeUnit.SECONDS.toMillis(bootS);
    }

    /** Whether the guest agent has anything to start or mount that can fail. */
    public static boolean applies(ResolvedSpec vm) {
        return vm.linux() != null
                && (vm.extras().mounts()
                        || (vm.workload() != null && !vm.workload().command().isEmpty()));
    }

    /** Whether the VM is down because its command could not start. */
    public static boolean couldNotStart(VmView view) {
        return isDown(view) && view.exitCode() != null && NOT_STARTED.contains(view.exitCode());
    }

    /** Returns why a VM is down, if its command could not start, or has crashed and is not going to restart. */
    public static Optional<String> crash(VmView view) {
        return couldNotStart(view) || (isDown(view) && !view.toRun() && !hasCompleted(view))
                ? Optional.of("it exited: " + view.reason())
                : Optional.empty();
    }

    /** Whether the VM's command has exited, but {@link #crash} cannot tell the outcome yet. */
    public static boolean isExiting(VmView view) {
        return view.in(VmState.STOPPING) && view.exitCode() != null;
    }

    /** Whether the VM is down without a failure. */
    public static boolean hasCompleted(VmView view) {
        return isDown(view) && !view.in(VmState.FAILED) && Objects.requireNonNullElse(view.exitCode(), 0) == 0;
    }

    /** Returns the kind of request that has stopped a VM that is stopping or down; empty if it has exited by itself. */
    public static Optional<StopCause.Kind> stopOf(VmView view) {
        if (view.run() != null) {
            return Optional.ofNullable(view.run().stop());
        }
        // A node of 0.4 names a user's request only in the reason. Most other stops leave no exit code.
        boolean requested = OldValues.isRequestedStop(view.reason())
                || (view.exitCode() == null && !view.in(VmState.ENDED, VmState.FAILED));
        return requested && !view.toRun() ? Optional.of(StopCause.Kind.REQUEST) : Optional.empty();
    }

    public static boolean isDown(VmView view) {
        return view.rests();
    }

    /** Whether the guest is set up, and its command has started. */
    public static boolean hasStarted(VmView view) {
        return Objects.requireNonNullElse(view.guest().started(), view.guest().ready());
    }

    /**
     * Returns the result, or empty while it is undecided.
     *
     * @param view the VM's status; null if its host reports none
     */
    public Optional<VmReply> observe(VmView view, long nowMs) {
        boolean down = view != null && isDown(view);
        if (vm.linux() == null
                || (view != null && (hasStarted(view) || view.in(VmState.PAUSED, VmState.SLEEPING)))
                || (down && view.exitCode() != null && !couldNotStart(view))) {
            return Optional.of(VmReply.done(vm.name()));
        }
        if (down || nowMs >= deadlineMs) {
            return Optional.of(VmReply.failed(
                    vm.name(),
                    ErrorCode.REFUSED,
                    down ? "it did not start: " + view.cause() : "it did not start within " + bootS + " s"));
        }
        return Optional.empty();
    }
}
