package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import java.util.function.Supplier;

/** Builds the status and error messages that users see for a VM's lifecycle transitions. */
public final class VmStatusMessages {
    private VmStatusMessages() {}

    /** Returns the reply to an event that the VM's state does not allow. */
    static VmReply refusal(String vm, VmState state, VmEvent event) {
        return state == VmState.GONE
                ? VmReply.failed(
                        vm,
                        ErrorCode.NOT_FOUND,
                        "VM " + vm + " was removed or is on another host: see 'stardust ps -a'")
                : VmReply.failed(vm, ErrorCode.CONFLICT, conflict(vm, state, event));
    }

    private static String conflict(String vm, VmState state, VmEvent event) {
        String what = event.getClass().getSimpleName();
        String why = " VM " + vm + ": it is " + state.label();
        return switch (what) {
            case "StopRequested", "EndRequested" ->
                "cannot stop" + why + ". Try again when 'stardust ps' shows it as running";
            case "StartRequested" -> "cannot start" + why;
            case "RemoveRequested" ->
                state == VmState.OUTGOING
                        ? "cannot remove VM " + vm + ": it is migrating. Stop it first, or add --force"
                        : "cannot remove" + why + ". Stop it first";
            case "OutgoingBegun" -> "cannot migrate" + why + ", and only a running VM can be migrated";
            case "Paused", "FellAsleep", "Resumed" -> "it is " + state.label();
            default -> "cannot apply the event " + what + " to" + why;
        };
    }

    /** Returns the record in the state that the VM is entering, with the reason for that state. */
    static VmRecord entering(VmRecord record, VmState state, VmEvent event, Supplier<String> remark) {
        String reason = reason(record, state, event, remark);
        return reason == null ? record.in(state) : record.in(state, reason, event.reasonCode());
    }

    /** Returns null if the VM keeps its reason. */
    private static String reason(VmRecord record, VmState state, VmEvent event, Supplier<String> remark) {
        if (event instanceof VmEvent.StartFailed e) {
            return e.reason();
        }
        if (event instanceof VmEvent.GuestEnded e && !(state == VmState.STOPPED && record.exitCode() != null)) {
            return e.reason();
        }
        if (event instanceof VmEvent.CommandEnded e) {
            return e.reason();
        }
        if (event instanceof VmEvent.MachineFailed e) {
            return e.reason();
        }
        if (event instanceof VmEvent.Paused e) {
            return e.reason();
        }
        if (event instanceof VmEvent.FellAsleep e) {
            return e.reason();
        }
        if (state.isActive()) {
            return event instanceof VmEvent.Started || event instanceof VmEvent.Resumed
                    ? remark.get()
                    : null; // A running or migrating VM keeps the note on what it is waiting for.
        }
        // A stop does not hide how the command or the guest had exited before.
        boolean stops = state == VmState.STOPPING || state == VmState.STOPPED;
        return stops && (record.exitCode() != null || record.state().rests()) ? null : "";
    }

    /** Returns the event for a failed start. */
    static VmEvent notStarted(Throwable failure) {
        boolean conflict = Causes.of(failure) instanceof ClusterException e && e.code() == ErrorCode.CONFLICT;
        return new VmEvent.StartFailed(Causes.text(failure), conflict);
    }

    /** Returns the error message for a request that a paused guest cannot serve. */
    public static String paused(String vm) {
        return "VM " + vm + " is paused. Run 'stardust unpause " + vm + "' first";
    }
}
