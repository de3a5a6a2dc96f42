package dev.stardust.vm.actor;

import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.spec.Rules;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;

/** Whether and when a VM at rest starts by itself. Pure. */
final class Restarts {
    /** After so long a life its failures before count no more. */
    static final long FORGIVEN_MS = 600_000;

    private static final long FIRST_DELAY_MS = 1_000;
    private static final long LONGEST_DELAY_MS = 60_000;
    private static final int MOST_DOUBLINGS = 6;

    private Restarts() {}

    /**
     * How long after its end; empty if it does not.
     *
     * @param boot names the host's present boot
     */
    static OptionalLong delayMs(Rules rules, VmRecord vm, String boot) {
        boolean drained = vm.wasStoppedFor(StopCause.Kind.DRAIN);
        boolean starts =
                switch (rules.restart()) {
                    case NEVER -> false;
                    case ON_FAILURE -> vm.stoppedIn() == null && hasFailed(vm) && !isGivenUp(rules, vm);
                    case UNLESS_STOPPED -> vm.stoppedIn() == null || drained;
                    case ALWAYS ->
                        drained || (!boot.equals(vm.stoppedIn()) && !vm.wasStoppedFor(StopCause.Kind.UNWANTED));
                };
        return starts
                ? OptionalLong.of(Math.min(LONGEST_DELAY_MS, FIRST_DELAY_MS << Math.min(vm.restarts(), MOST_DOUBLINGS)))
                : OptionalLong.empty();
    }

    /** What a user reads after the reason why it rests; may be empty. */
    static String words(Rules rules, VmRecord vm, String boot) {
        OptionalLong delay = delayMs(rules, vm, boot);
        if (delay.isPresent() && vm.wasStoppedFor(StopCause.Kind.DRAIN)) {
            return "a restart follows after 'stardust node ready'";
        }
        if (delay.isPresent()) {
            return "restart " + (vm.restarts() + 1) + " follows after "
                    + TimeUnit.MILLISECONDS.toSeconds(delay.getAsLong()) + " s";
        }
        return vm.stoppedIn() == null && hasFailed(vm) && isGivenUp(rules, vm)
                ? "given up after " + vm.restarts() + " restarts"
                : "";
    }

    private static boolean isGivenUp(Rules rules, VmRecord vm) {
        return rules.tries() > 0 && vm.restarts() >= rules.tries();
    }

    private static boolean hasFailed(VmRecord vm) {
        return vm.state() == VmState.FAILED
                || (vm.exitCode() != null && vm.exitCode() != 0)
                || MachineStatus.RESET.equals(vm.reason());
    }
}
