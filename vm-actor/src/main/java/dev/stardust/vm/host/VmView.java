package dev.stardust.vm.host;

import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.Arrays;
import java.util.stream.Stream;

/**
 * The status of a VM as its host reports it.
 *
 * @param state the label of a {@link VmState}
 * @param sinceMs when the VM entered that state, in milliseconds since 1970
 * @param worker the id of the worker process that holds the VM; empty if none does
 * @param workerPid the worker's process id, or 0
 * @param hypervisor the hypervisor's label, such as "qemu/tcg"; empty if no worker holds the VM
 * @param guest the guest's readiness and health
 * @param exitCode the exit code of the main command; null while it is unknown
 * @param toRun whether the VM is running or will restart automatically, and nothing but a drain, a move or the shutdown of its host has stopped it
 * @param restarts the number of consecutive automatic restarts
 * @param id the VM's id; null if it has none
 * @param reasonCode the code of {@code reason}
 * @param operation what is being done to the VM, such as "migrating to node-2, 40%"; null if nothing is
 * @param cpuFeatures the CPU features that the guest has seen; null if there is no guest, or an older version booted it
 * @param earlierSinceMs when the VM entered its state on an earlier host; null unless it has migrated here in that state
 * @param run how its latest run began and ended; null if its actor has not reported yet, or its node runs 0.4
 */
public record VmView(
        String name,
        String state,
        String reason,
        long epoch,
        long sinceMs,
        String worker,
        long workerPid,
        String hypervisor,
        GuestView guest,
        Integer exitCode,
        boolean toRun,
        int restarts,
        String id,
        ReasonCode reasonCode,
        @JsonInclude(JsonInclude.Include.NON_NULL) String operation,
        @JsonInclude(JsonInclude.Include.NON_NULL) String cpuFeatures,
        @JsonInclude(JsonInclude.Include.NON_NULL) Long earlierSinceMs,
        @JsonInclude(JsonInclude.Include.NON_NULL) RunView run) {
    public VmView {
        guest = guest == null ? GuestView.NONE : guest;
        hypervisor = hypervisor == null ? "" : hypervisor;
        reasonCode = reasonCode == null ? ReasonCode.OTHER : reasonCode;
    }

    /** Creates a view without CPU features. */
    public VmView(
            String name,
            String state,
            String reason,
            long epoch,
            long sinceMs,
            String worker,
            long workerPid,
            String hypervisor,
            GuestView guest,
            Integer exitCode,
            boolean toRun,
            int restarts,
            String id,
            ReasonCode reasonCode,
            String operation) {
        this(
                name,
                state,
                reason,
                epoch,
                sinceMs,
                worker,
                workerPid,
                hypervisor,
                guest,
                exitCode,
                toRun,
                restarts,
                id,
                reasonCode,
                operation,
                null,
                null,
                null);
    }

    /** Creates a view without an id. */
    public VmView(
            String name,
            String state,
            String reason,
            long epoch,
            long sinceMs,
            String worker,
            long workerPid,
            String hypervisor,
            GuestView guest,
            Integer exitCode,
            boolean toRun,
            int restarts) {
        this(
                name,
                state,
                reason,
                epoch,
                sinceMs,
                worker,
                workerPid,
                hypervisor,
                guest,
                exitCode,
                toRun,
                restarts,
                null,
                null,
                null);
    }

    /** Returns the view of a VM whose actor has not reported yet. */
    public static VmView of(VmRecord record) {
        return new VmView(
                record.name(),
                record.state().label(),
                record.reason(),
                record.epoch(),
                0,
                "",
                0,
                "",
                GuestView.NONE,
                record.exitCode(),
                record.stoppedIn() == null,
                record.restarts(),
                record.spec().id(),
                record.reasonCode(),
                null);
    }

    /** Returns whether the VM is in one of these states. */
    public boolean in(VmState... states) {
        return Arrays.stream(states).anyMatch(one -> one.label().equals(state));
    }

    /** See {@link VmState#rests}. */
    public boolean rests() {
        return Stream.of(VmState.values()).filter(VmState::rests).anyMatch(this::in);
    }

    /** Returns {@link #reason} without the time of an automatic restart, because a rollback cancels that restart. */
    public String cause() {
        int note = reasonCode == ReasonCode.RESTART_PENDING ? reason.lastIndexOf("; restart ") : -1;
        return note < 0 ? reason : reason.substring(0, note);
    }

    /** Returns whether the VM stays paused until a user resumes it. */
    public boolean pausedByUser() {
        return in(VmState.PAUSED) && reasonCode != ReasonCode.WAITING_FOR_MEMORY;
    }

    /** Returns the name of the hypervisor without its accelerator; empty if no worker holds the VM. */
    public String hypervisorName() {
        return hypervisor.split("/", 2)[0];
    }

    public VmView with(GuestView known) {
        return copy(known, cpuFeatures, earlierSinceMs, run);
    }

    /** Returns a copy with the guest's CPU features. */
    public VmView withCpuFeatures(String features) {
        return copy(guest, features, earlierSinceMs, run);
    }

    public VmView withEarlierSince(Long ms) {
        return copy(guest, cpuFeatures, ms, run);
    }

    public VmView withRun(RunView latest) {
        return copy(guest, cpuFeatures, earlierSinceMs, latest);
    }

    /** Returns the time in the current state, on this host and on those that the VM has migrated from. */
    public long uptimeMs(long nowMs) {
        return sinceMs == 0 ? 0 : nowMs - (earlierSinceMs == null ? sinceMs : earlierSinceMs);
    }

    private VmView copy(GuestView known, String features, Long earlierMs, RunView latest) {
        return new VmView(
                name,
                state,
                reason,
                epoch,
                sinceMs,
                worker,
                workerPid,
                hypervisor,
                known,
                exitCode,
                toRun,
                restarts,
                id,
                reasonCode,
                operation,
                features,
                earlierMs,
                latest);
    }
}
