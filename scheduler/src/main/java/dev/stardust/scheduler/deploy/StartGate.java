package dev.stardust.scheduler.deploy;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.VmReply;
import dev.stardust.vm.actor.VmState;
import dev.stardust.vm.actor.VmView;
import dev.stardust.vm.catalog.ResolvedSpec;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** Decides whether a VM's volumes were mounted and its command has started. As in Docker, a command that has exited again has started. */
public final class StartGate {
    /** How long a guest may take to boot. */
    public static final int BOOT_S = 300;

    /** The exit codes for a failed set-up, a program that cannot be executed, and one that does not exist. */
    private static final Set<Integer> NOT_STARTED = Set.of(125, 126, 127);

    private final ResolvedSpec vm;
    private final long deadlineMs;

    public StartGate(ResolvedSpec vm, long nowMs) {
        this.vm = vm;
        deadlineMs = nowMs + TimeUnit.SECONDS.toMillis(BOOT_S);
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

    public static boolean isDown(VmView view) {
        return view.in(VmState.STOPPED, VmState.ENDED, VmState.FAILED);
    }

    static boolean hasStarted(VmView view) {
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
                    down ? "it did not start: " + view.reason() : "it did not start within " + BOOT_S + " s"));
        }
        return Optional.empty();
    }
}
