package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.spec.driver.Capability;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;

/**
 * Evaluates a VM's restart policy: whether a VM that is not running restarts automatically, and after what delay. It
 * has no side effects.
 */
final class RestartPolicy {
    /** A VM that has run this long gets its restart count reset. */
    static final long RESET_AFTER_MS = 600_000;

    private RestartPolicy() {}

    /**
     * Returns the delay before the restart, or empty if the VM does not restart.
     *
     * @param boot the host's current boot id
     */
    static OptionalLong delayMs(RunPolicy rules, VmRecord vm, String boot) {
        boolean drained = vm.wasStoppedFor(StopCause.Kind.DRAIN);
        boolean starts =
                switch (rules.restart()) {
                    case NEVER -> false;
                    case ON_FAILURE -> vm.stoppedIn() == null && hasFailed(vm) && !isGivenUp(rules, vm);
                    case UNLESS_STOPPED -> vm.stoppedIn() == null || drained;
                    case ALWAYS ->
                        drained || (!boot.equals(vm.stoppedIn()) && !vm.wasStoppedFor(StopCause.Kind.UNWANTED));
                };
        // Without live migration a drain moves a workload by restarting it.
        starts |= drained && !vm.spec().hypervisor().driver().has(Capability.SAVE_MEMORY);
        starts |= vm.wasStoppedFor(StopCause.Kind.MOVE) || vm.wasStoppedFor(StopCause.Kind.SHUTDOWN);
        // The reboot of the host has failed the deploy that would have started the VM.
        starts |= hasYielded(vm) && !boot.equals(vm.stoppedIn()) && rules.restart() != RunPolicy.Restart.NEVER;
        return starts
                ? OptionalLong.of(RetryPolicy.BACKOFF.delay(vm.restarts() + 1L).toMillis())
                : OptionalLong.empty();
    }

    /** Returns the note on the next restart for the VM's status; may be empty. */
    static String describe(RunPolicy rules, VmRecord vm, String boot) {
        OptionalLong delay = delayMs(rules, vm, boot);
        if (delay.isPresent() && vm.wasStoppedFor(StopCause.Kind.DRAIN)) {
            return "a restart follows after 'stardust node ready'";
        }
        if (vm.wasStoppedFor(StopCause.Kind.SHUTDOWN)) {
            return "a restart follows after the host's next start";
        }
        if (vm.wasStoppedFor(StopCause.Kind.MOVE)) {
            return "a restart follows after the move";
        }
        if (delay.isPresent()) {
            return "restart " + (vm.restarts() + 1) + " follows after "
                    + TimeUnit.MILLISECONDS.toSeconds(delay.getAsLong()) + " s";
        }
        return vm.stoppedIn() == null && hasFailed(vm) && isGivenUp(rules, vm)
                ? "gave up after " + vm.restarts() + " restarts"
                : "";
    }

    /** Whether a deploy has stopped the VM only for as long as a job needs its volume. */
    static boolean hasYielded(VmRecord vm) {
        return StopCause.YIELDED_TO_JOB.equals(vm.stopCause());
    }

    private static boolean isGivenUp(RunPolicy rules, VmRecord vm) {
        return rules.tries() > 0 && vm.restarts() >= rules.tries();
    }

    private static boolean hasFailed(VmRecord vm) {
        return vm.state() == VmState.FAILED
                || (vm.exitCode() != null && vm.exitCode() != 0)
                || vm.reasonCode() == ReasonCode.GUEST_RESET;
    }
}
