package dev.stardust.vm.host.lifecycle;

import dev.stardust.vm.host.BootId;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.RunView;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.service.PolicySource;
import dev.stardust.vm.spec.HealthCheck;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Tracks whether a stopped VM starts again, either by its restart policy or because its guest rebooted. Confined to the
 * thread of its {@link VmActor}.
 */
final class RestartTracker {
    private static final String BOOT = BootId.current();

    private final PolicySource policies;

    /**
     * Whether the guest agent has responded since the last start. A guest that resets before that would loop forever.
     */
    private boolean answered;

    private boolean reboots;

    /** The number of shutdown requests since the last start that have not failed. */
    private int shutdownRequests;

    private long beganMs = System.currentTimeMillis();

    /** How the last run ended, unless it was stopped. */
    private RunView.Crash lastCrash;

    private long totalRestarts;

    RestartTracker(PolicySource policies) {
        this.policies = policies;
    }

    void guestAnswers() {
        answered = true;
    }

    boolean hasGuestAnswered() {
        return answered;
    }

    /** Notes that the guest has powered off or reset by itself. */
    void guestEnded(ReasonCode reason) {
        reboots = answered && reason == ReasonCode.GUEST_RESET;
    }

    /**
     * Returns the record after a stop request. A stopped VM that is not due to restart keeps its original stop cause,
     * unless it has only yielded to a job.
     */
    VmRecord stopped(VmRecord vm, StopCause cause) {
        boolean wasDown = vm.state().rests() && delayMs(vm).isEmpty();
        boolean replaces = (cause.outlasts(vm.stopCause()) && (!wasDown || cause.kind() == StopCause.Kind.UNWANTED))
                || (RestartPolicy.hasYielded(vm) && cause.kind() == StopCause.Kind.REQUEST);
        return (replaces ? vm.withStopCause(cause) : vm).withRestartState(BOOT, vm.restarts());
    }

    /** Returns the record after the guest was asked to shut down. */
    VmRecord shutdownRequested(VmRecord vm, StopCause cause) {
        shutdownRequests++;
        return stopped(vm, cause);
    }

    /** Withdraws a shutdown request that failed; true if no other one is pending. */
    boolean shutdownRefused() {
        return shutdownRequests > 0 && --shutdownRequests == 0; // A late refusal may be from before a restart.
    }

    /** Returns the record with any stop request withdrawn. */
    VmRecord keptRunning(VmRecord vm) {
        shutdownRequests = 0;
        return vm.withRestartState(null, vm.restarts()).withStopCause(null);
    }

    /** Returns the record for a new start. */
    VmRecord starting(VmRecord vm, boolean byItself) {
        boolean counts = !reboots && !vm.wasStoppedToLeave();
        int restarts = !byItself ? 0 : vm.restarts() + (counts ? 1 : 0);
        totalRestarts += byItself && counts ? 1 : 0;
        lastCrash = byItself && counts ? lastCrash : null;
        answered = false;
        reboots = false;
        beganMs = System.currentTimeMillis();
        return keptRunning(vm).withRestartState(null, restarts);
    }

    /** Returns the record after the VM has stopped. A long run resets the restart count. */
    VmRecord exited(VmRecord vm) {
        long ranMs = System.currentTimeMillis() - beganMs;
        lastCrash = stopOf(vm) == null ? new RunView.Crash(vm.reason(), ranMs, vm.exitCode()) : null;
        return ranMs < RestartPolicy.RESET_AFTER_MS ? vm : vm.withRestartState(vm.stoppedIn(), 0);
    }

    /** A request to stop a VM that was already down leaves no cause. */
    private static StopCause.Kind stopOf(VmRecord vm) {
        if (vm.stopCause() != null) {
            return vm.stopCause().kind();
        }
        return vm.stoppedIn() == null ? null : StopCause.Kind.REQUEST;
    }

    /** Returns whether the guest has requested a reboot and no stop request overrides it. */
    boolean reboots(VmRecord vm) {
        return reboots && vm.stoppedIn() == null;
    }

    /** Returns the delay before a stopped VM restarts, or empty if it does not. */
    OptionalLong delayMs(VmRecord vm) {
        return RestartPolicy.delayMs(policies.rules(vm), vm, BOOT);
    }

    /** Returns why the VM is not running, and when it restarts. */
    String reason(VmRecord vm) {
        if (reboots(vm)) {
            return "the guest is rebooting";
        }
        return joined(cause(vm), vm.reason(), RestartPolicy.describe(policies.rules(vm), vm, BOOT));
    }

    private static String cause(VmRecord vm) {
        return vm.stopCause() == null ? "" : vm.stopCause().text();
    }

    private static String joined(String... parts) {
        return Stream.of(parts).filter(part -> !part.isEmpty()).collect(Collectors.joining("; "));
    }

    /** Returns whether a failed health check stops the VM. */
    boolean stopsWhenUnhealthy(VmRecord vm) {
        HealthCheck check =
                vm.spec().workload() == null ? null : vm.spec().workload().health();
        return vm.stoppedIn() == null
                && policies.rules(vm).restart() != RunPolicy.Restart.NEVER
                && (check == null || check.restart() == null);
    }

    /**
     * A VM still counts if it has yielded to a job, or if a drain stopped it and its policy restarts it. Another host may then
     * take it over.
     */
    private boolean isToRun(VmRecord vm, VmState state) {
        return vm.stoppedIn() == null
                ? !state.rests() || reboots(vm) || delayMs(vm).isPresent()
                : RestartPolicy.hasYielded(vm)
                        || (vm.wasStoppedToLeave() && delayMs(vm).isPresent());
    }

    /** Returns the VM's status for other nodes and for users. {@code machine} may be null. */
    VmView view(
            VmRecord record, VmState state, long sinceMs, RemoteMachine machine, String hypervisor, String operation) {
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
                        record.spec().id(),
                        reasonCode(record, state),
                        operation)
                .withRun(new RunView(beganMs, stopOf(record), state.rests() ? null : lastCrash, totalRestarts));
    }

    private ReasonCode reasonCode(VmRecord vm, VmState state) {
        if (!state.rests() || reboots(vm)) {
            return vm.reasonCode();
        }
        if (delayMs(vm).isPresent()) {
            return ReasonCode.RESTART_PENDING;
        }
        return RestartPolicy.hasYielded(vm) ? ReasonCode.YIELDED_TO_JOB : vm.reasonCode();
    }
}
