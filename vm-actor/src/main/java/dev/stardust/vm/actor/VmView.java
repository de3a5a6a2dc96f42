package dev.stardust.vm.actor;

import java.util.Arrays;

/**
 * A VM as its host shows it.
 *
 * @param state label of a {@link VmState}
 * @param sinceMs when it came into that state, milliseconds since the epoch
 * @param worker id of the worker process that holds it, empty when none does
 * @param workerPid its process id, 0 when none does
 * @param hypervisor what runs it, like "qemu/tcg", empty when no worker holds it
 * @param guest what is known of its guest
 * @param exitCode what the command returned that it was there for, null while that is not known
 * @param toRun whether it runs, or will by itself, and nothing but a drain has stopped it
 * @param restarts how often in a row it was started by its rules
 * @param id the VM's id; null if it has none, or an older node reports it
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
        String id) {
    public VmView {
        // What an older version tells.
        guest = guest == null ? GuestView.NONE : guest;
        hypervisor = hypervisor == null ? "" : hypervisor;
    }

    /** A view without an id. */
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
                null);
    }

    /** As an older version tells it. */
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
            Integer exitCode) {
        this(name, state, reason, epoch, sinceMs, worker, workerPid, hypervisor, guest, exitCode, false, 0);
    }

    /** Whether it is in one of these states. */
    public boolean in(VmState... states) {
        return Arrays.stream(states).anyMatch(one -> one.label().equals(state));
    }

    VmView with(GuestView known) {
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
                id);
    }
}
