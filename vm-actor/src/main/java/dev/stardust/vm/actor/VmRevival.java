package dev.stardust.vm.actor;

import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.spec.Rules;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** What brings a VM back that has ended: its rules, or its guest's own wish to boot again. Of {@link VmActor}, on its thread. */
final class VmRevival {
    private static final String BOOT = BootId.current();

    private final Care care;

    /** Whether the agent in its guest has answered in this life: a guest that resets before that would do so for ever. */
    private boolean answered;

    private boolean reboots;

    /** Requests to shut down that the guest has not refused since it started. */
    private int shutdownRequests;

    /** Whether this life was begun by nobody. */
    private boolean revived;

    private long beganMs = System.currentTimeMillis();

    VmRevival(Care care) {
        this.care = care;
    }

    void guestAnswers() {
        answered = true;
    }

    /** Its machine has ended by itself. */
    void guestEnded(String reason) {
        reboots = answered && MachineStatus.RESET.equals(reason);
    }

    boolean wasRevived() {
        return revived;
    }

    /** The VM after a stop request. A stopped VM that is not due to restart keeps its original stop cause. */
    VmRecord stopped(VmRecord vm, StopCause cause) {
        boolean wasDown = vm.state().rests() && delayMs(vm).isEmpty();
        boolean replaces = cause.outlasts(vm.stopCause()) && (!wasDown || cause.kind() == StopCause.Kind.UNWANTED);
        return (replaces ? vm.because(cause) : vm).wanted(BOOT, vm.restarts());
    }

    /** The VM after its guest was asked to shut down. */
    VmRecord shutdownRequested(VmRecord vm, StopCause cause) {
        shutdownRequests++;
        return stopped(vm, cause);
    }

    /** Withdraws a shutdown request that failed; true if no other one is pending. */
    boolean shutdownRefused() {
        return shutdownRequests > 0 && --shutdownRequests == 0; // A late refusal may be from before a restart.
    }

    /** The VM as if nobody had asked to stop it. */
    VmRecord keptRunning(VmRecord vm) {
        shutdownRequests = 0;
        return vm.wanted(null, vm.restarts()).because(null);
    }

    /** The VM as it begins another life. */
    VmRecord begins(VmRecord vm, boolean byItself) {
        boolean counts = !reboots && !vm.wasStoppedFor(StopCause.Kind.DRAIN);
        int restarts = !byItself ? 0 : vm.restarts() + (counts ? 1 : 0);
        revived = byItself;
        answered = false;
        reboots = false;
        beganMs = System.currentTimeMillis();
        return keptRunning(vm).wanted(null, restarts);
    }

    /** The VM as its life is over. */
    VmRecord ends(VmRecord vm) {
        return System.currentTimeMillis() - beganMs < Restarts.FORGIVEN_MS ? vm : vm.wanted(vm.stoppedIn(), 0);
    }

    /** Whether its guest has asked to boot again, and is to. */
    boolean reboots(VmRecord vm) {
        return reboots && vm.stoppedIn() == null;
    }

    /** When one at rest starts. */
    OptionalLong delayMs(VmRecord vm) {
        return Restarts.delayMs(care.rules(vm), vm, BOOT);
    }

    /** Why it rests, and what follows. */
    String reason(VmRecord vm) {
        if (reboots(vm)) {
            return "its guest reboots";
        }
        return joined(cause(vm), vm.reason(), Restarts.words(care.rules(vm), vm, BOOT));
    }

    private static String cause(VmRecord vm) {
        return vm.stopCause() == null ? "" : vm.stopCause().text();
    }

    private static String joined(String... parts) {
        return Stream.of(parts).filter(part -> !part.isEmpty()).collect(Collectors.joining("; "));
    }

    /** Whether a guest that fails its health check is ended. */
    boolean mindsHealth(VmRecord vm) {
        return vm.stoppedIn() == null && care.rules(vm).restart() != Rules.Restart.NEVER;
    }

    /** A VM that a drain stopped still counts if its policy restarts it, so that another host may take it over. */
    private boolean isToRun(VmRecord vm, VmState state) {
        return vm.stoppedIn() == null
                ? !state.rests() || reboots(vm) || delayMs(vm).isPresent()
                : vm.wasStoppedFor(StopCause.Kind.DRAIN) && delayMs(vm).isPresent();
    }

    /** A VM as others see it, with what is to become of it; {@code machine} may be null. */
    VmView view(VmRecord record, VmState state, long sinceMs, RemoteMachine machine, String hypervisor) {
        return new VmView(
                record.name(),
                state.label(),
                state.rests()
                        ? reason(record)
                        : joined(state == VmState.STOPPING ? cause(record) : "", record.reason()),
                record.epoch(),
                sinceMs,
                machine == null ? "" : machine.workerId(),
                machine == null ? 0 : machine.workerPid(),
                hypervisor,
                GuestView.NONE,
                record.exitCode(),
                isToRun(record, state),
                record.restarts(),
                record.spec().id());
    }
}
