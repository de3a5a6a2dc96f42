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
                            case "StopRequested" -> "stopped now; try again when 'stardust ps' shows it as running";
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
        // A stop does not hide how the command or the guest had ended before.
        boolean stops = state == VmState.STOPPING || state == VmState.STOPPED;
        return stops && (record.exitCode() != null || record.state().rests()) ? record.reason() : "";
    }

    /** The event for the result of destroying a machine; {@code failure} is null on success. */
    static VmEvent ended(Throwable failure) {
        return failure == null ? new VmEvent.Stopped() : new VmEvent.MachineFailed(Causes.text(failure));
    }

    /** What a start that failed so means for its VM. */
    static VmEvent notStarted(Throwable failure) {
        boolean conflict = Causes.of(failure) instanceof ClusterException e && e.code() == ErrorCode.CONFLICT;
        return new VmEvent.StartFailed(Causes.text(failure), conflict);
    }
}
