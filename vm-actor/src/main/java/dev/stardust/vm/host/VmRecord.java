package dev.stardust.vm.host;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.hypervisor.machine.EndCause;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.upgrade.OldValues;
import java.util.Objects;

/**
 * A host's persistent record of one VM, stored in {@code records/NAME/vm.json}. A restarted node recovers its VMs from
 * these records.
 *
 * @param name the VM's name
 * @param spec the VM's configuration
 * @param epoch the epoch of its placement on this host
 * @param state the last state that was saved
 * @param reason why the VM is in that state, for the user
 * @param startedAttempt the id of the migration attempt whose guest was started on this host; empty if the VM did
 *     not migrate here. {@code VmHost.markStarted} describes what is written before the guest runs
 * @param arrival the migration that brings or brought the VM to this host, or null
 * @param exitCode the exit code of the main command; null while it is unknown
 * @param stoppedIn the host's boot id at the time of a stop request; null if there was none since the VM started
 * @param restarts the number of consecutive automatic restarts
 * @param stopCause who or what stopped the VM since its last start; null if nothing did, or in a record of an older
 *     version
 * @param reasonCode the code of {@code reason}
 * @param hold null unless the last start was held and has not been released
 */
public record VmRecord(
        String name,
        ResolvedSpec spec,
        long epoch,
        VmState state,
        String reason,
        String startedAttempt,
        Arrival arrival,
        Integer exitCode,
        String stoppedIn,
        int restarts,
        StopCause stopCause,
        ReasonCode reasonCode,
        @JsonInclude(JsonInclude.Include.NON_NULL) CommandHold hold) {
    static final String KIND = "stardust-vm";
    static final int VERSION = 1;

    /**
     * A migration to this host.
     *
     * @param attempt the id of the migration attempt
     * @param bootId the host's boot id when the migration began
     * @param suspended how the VM was suspended on its source; null if it was running
     * @param sinceMs when the VM entered its state on an earlier host, by this host's clock; null once it has left that
     *     state, or if the source did not report it
     */
    public record Arrival(
            String attempt,
            String bootId,
            Suspended suspended,
            @JsonInclude(JsonInclude.Include.NON_NULL) Long sinceMs) {}

    /** The state, PAUSED or SLEEPING, that a VM returns to after a migration. */
    public record Suspended(VmState state, String reason, ReasonCode reasonCode) {}

    public VmRecord {
        if (reasonCode == null) {
            String text = Objects.requireNonNullElse(reason, "");
            reasonCode = OldValues.reasonCode(text)
                    .map(ReasonCode::valueOf)
                    .orElseGet(() -> ReasonCode.of(EndCause.decode(text)));
        }
    }

    /** Creates the record of a VM that was never stopped or restarted. */
    public VmRecord(
            String name,
            ResolvedSpec spec,
            long epoch,
            VmState state,
            String reason,
            String startedAttempt,
            Arrival arrival,
            Integer exitCode) {
        this(name, spec, epoch, state, reason, startedAttempt, arrival, exitCode, null, 0, null, null, null);
    }

    /** Creates the record of a VM that did not arrive by migration. */
    public static VmRecord of(String name, ResolvedSpec spec, long epoch, VmState state, String reason) {
        return new VmRecord(name, spec, epoch, state, reason, "", null, null);
    }

    /** Creates the record of a new VM that is not started. */
    public static VmRecord stopped(ResolvedSpec spec, long epoch, StopCause cause) {
        return of(spec.name(), spec, epoch, VmState.STOPPED, "")
                .withStopCause(cause)
                .withRestartState(BootId.current(), 0);
    }

    /** Creates the record of a VM that is migrating to this host. */
    public static VmRecord incoming(String name, ResolvedSpec spec, long epoch, Arrival arrival) {
        return new VmRecord(name, spec, epoch, VmState.INCOMING, "", "", arrival, null);
    }

    /** Returns a copy whose uptime no longer includes the time on earlier hosts. */
    public VmRecord withoutEarlierUptime() {
        return arrival == null
                ? this
                : new VmRecord(
                        name,
                        spec,
                        epoch,
                        state,
                        reason,
                        startedAttempt,
                        new Arrival(arrival.attempt(), arrival.bootId(), arrival.suspended(), null),
                        exitCode,
                        stoppedIn,
                        restarts,
                        stopCause,
                        reasonCode,
                        hold);
    }

    /** Returns a copy with another state, and a reason on which no decision depends. */
    public VmRecord in(VmState newState, String newReason) {
        return in(newState, newReason, ReasonCode.OTHER);
    }

    /** Returns a copy with another state and the same reason. */
    public VmRecord in(VmState newState) {
        return in(newState, reason, reasonCode);
    }

    public VmRecord in(VmState newState, String newReason, ReasonCode newCode) {
        return new VmRecord(
                name,
                spec,
                epoch,
                newState,
                newReason,
                startedAttempt,
                arrival,
                exitCode,
                stoppedIn,
                restarts,
                stopCause,
                newCode,
                hold);
    }

    public VmRecord withSpec(ResolvedSpec newSpec) {
        return new VmRecord(
                name,
                newSpec,
                epoch,
                state,
                reason,
                startedAttempt,
                arrival,
                exitCode,
                stoppedIn,
                restarts,
                stopCause,
                reasonCode,
                hold);
    }

    /** Returns a copy with the main command's exit code, which may be null. */
    public VmRecord withExitCode(Integer code) {
        return new VmRecord(
                name,
                spec,
                epoch,
                state,
                reason,
                startedAttempt,
                arrival,
                code,
                stoppedIn,
                restarts,
                stopCause,
                reasonCode,
                hold);
    }

    /** Returns a copy with another {@code stoppedIn} and restart count. */
    public VmRecord withRestartState(String newStoppedIn, int newRestarts) {
        return new VmRecord(
                name,
                spec,
                epoch,
                state,
                reason,
                startedAttempt,
                arrival,
                exitCode,
                newStoppedIn,
                newRestarts,
                stopCause,
                reasonCode,
                hold);
    }

    /** Returns a copy with another stop cause, or with none if {@code cause} is null. */
    public VmRecord withStopCause(StopCause cause) {
        return new VmRecord(
                name,
                spec,
                epoch,
                state,
                reason,
                startedAttempt,
                arrival,
                exitCode,
                stoppedIn,
                restarts,
                cause,
                reasonCode,
                hold);
    }

    /** Returns a copy with another hold, or with none if {@code other} is null. */
    public VmRecord withHold(CommandHold other) {
        return new VmRecord(
                name,
                spec,
                epoch,
                state,
                reason,
                startedAttempt,
                arrival,
                exitCode,
                stoppedIn,
                restarts,
                stopCause,
                reasonCode,
                other);
    }

    /** Returns the record of a VM that is down. If it was stopped while held, its command has not run since its last exit. */
    public VmRecord withExitCodeBeforeHold() {
        return hold == null || stoppedIn == null || exitCode != null ? this : withExitCode(hold.earlierExitCode());
    }

    /** Returns whether the VM's stop cause is of this kind. */
    public boolean wasStoppedFor(StopCause.Kind kind) {
        return stopCause != null && stopCause.kind() == kind;
    }

    /** Returns whether the VM was stopped only so that it can leave its host, or for the shutdown of its host. */
    public boolean wasStoppedToLeave() {
        return wasStoppedFor(StopCause.Kind.DRAIN)
                || wasStoppedFor(StopCause.Kind.MOVE)
                || wasStoppedFor(StopCause.Kind.SHUTDOWN);
    }

    /** Returns the record that a stopped VM has on the target of its move. A stop lasts until this host reboots. */
    public VmRecord movedHere() {
        return new VmRecord(
                name,
                spec,
                epoch + 1,
                state,
                reason,
                "",
                null,
                exitCode,
                stoppedIn == null ? null : BootId.current(),
                restarts,
                stopCause,
                reasonCode,
                hold);
    }

    /** Returns a copy with another epoch. */
    public VmRecord at(long newEpoch) {
        return new VmRecord(
                name,
                spec,
                newEpoch,
                state,
                reason,
                startedAttempt,
                arrival,
                exitCode,
                stoppedIn,
                restarts,
                stopCause,
                reasonCode,
                hold);
    }

    /** Returns the record of this VM after a migration attempt has started its guest on this host. */
    public VmRecord startedFor(String attempt, long newEpoch) {
        Suspended before = arrival == null ? null : arrival.suspended();
        boolean paused = before != null && before.state() == VmState.PAUSED;
        return new VmRecord(
                name,
                spec,
                newEpoch,
                paused ? VmState.PAUSED : VmState.RUNNING,
                paused ? before.reason() : "",
                attempt,
                arrival,
                exitCode,
                stoppedIn,
                restarts,
                stopCause,
                paused ? before.reasonCode() : ReasonCode.OTHER,
                hold);
    }

    /** Whether a migration has created this record, and has not started the guest. The disks may be incomplete. */
    boolean awaitsFirstStart() {
        return arrival != null && startedAttempt.isEmpty() && (state == VmState.INCOMING || state == VmState.FAILED);
    }

    /**
     * Interprets a record that was read from disk. A guest that was handed over runs before its "started" mark is
     * written. An incoming VM from before the host's last reboot therefore counts as started.
     *
     * @param bootId the host's current boot id
     * @param marked whether the mark exists
     */
    VmRecord recovered(String bootId, boolean marked) {
        if (marked && state == VmState.FAILED && arrival != null && startedAttempt.isEmpty()) {
            return startedFor(arrival.attempt(), epoch)
                    .in(state, reason, reasonCode); // The VM failed before it was recorded as running.
        }
        return state == VmState.INCOMING
                        && arrival != null
                        && (marked || !arrival.bootId().equals(bootId))
                ? startedFor(arrival.attempt(), epoch)
                : this;
    }
}
