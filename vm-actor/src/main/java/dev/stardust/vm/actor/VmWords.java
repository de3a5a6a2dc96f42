package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import java.util.function.Supplier;

/** What users read of the steps of a VM's life. Pure. */
final class VmWords {
    private VmWords() {}

    /** Why that does not apply to a VM in that state. */
    static String refusal(VmRecord record, VmState state, VmEvent event) {
        String what = event.getClass().getSimpleName();
        return switch (what) {
            case "StopRequested", "StartRequested", "RemoveRequested" ->
                "VM " + record.name() + " is " + state.label() + ": it cannot be "
                        + switch (what) {
                            case "StopRequested" -> "stopped now";
                            case "StartRequested" -> "started now";
                            default -> "removed now; stop it first";
                        };
            case "OutgoingBegun" ->
                "VM " + record.name() + " is " + state.label() + ": only a running VM can be migrated";
            default -> "VM " + record.name() + " is " + state.label() + ": " + what + " does not apply";
        };
    }

    /** Why it is in the state that it comes into. */
    static String reason(VmRecord record, VmState state, VmEvent event, Supplier<String> remark) {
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
        if (state.works()) {
            return event instanceof VmEvent.Started
                    ? remark.get()
                    : record.reason(); // What it waits for, here or on its way.
        }
        // The end of a command is told also once its guest is stopped.
        return state == VmState.STOPPED && record.exitCode() != null && !(event instanceof VmEvent.StopRequested)
                ? record.reason()
                : "";
    }

    /** What a start that failed so means for its VM. */
    static VmEvent notStarted(Throwable failure) {
        boolean conflict = Causes.of(failure) instanceof ClusterException e && e.code() == ErrorCode.CONFLICT;
        return new VmEvent.StartFailed(Causes.text(failure), conflict);
    }
}
