package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.EndCause;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SpecChange;
import dev.stardust.vm.persistence.StartDeferredException;
import dev.stardust.vm.start.DiskResizeException;
import dev.stardust.vm.start.StateRefusedException;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.function.Consumer;

/**
 * A message to a {@link VmActor}, from its host actor or from itself. The field {@code life} identifies the VM's run,
 * so that the actor can ignore messages from before a restart.
 */
sealed interface VmCommand {
    /** Applies a user's request or a migration step as a lifecycle event. */
    record Apply(VmEvent event, StopCause cause, Consumer<VmReply> reply) implements VmCommand {
        Apply(VmEvent event, Consumer<VmReply> reply) {
            this(event, StopCause.UNNAMED, reply);
        }
    }

    /** The worker has reported the machine's status. */
    record MachineReport(MachineStatus.Phase phase, String reason, EndCause cause) implements VmCommand {}

    /** Makes the VM run with this spec, whatever its current state. */
    record RunAs(ResolvedSpec spec, boolean freshDisks, boolean anew, Consumer<VmReply> reply) implements VmCommand {
        /**
         * Returns the event that stops the running VM. A guest whose writes will all be discarded needs no graceful
         * shutdown.
         */
        VmEvent stopEvent(ResolvedSpec now) {
            boolean keeps = !freshDisks
                    || now.extras().mounts()
                    || (now.extras().persistentMemory() != null && !replacesRegions());
            return keeps ? new VmEvent.EndRequested() : new VmEvent.StopRequested();
        }

        /** Returns whether a VM that runs with the spec {@code now} needs no change. */
        boolean isMet(ResolvedSpec now) {
            return !freshDisks && !anew && SpecChange.isMade(now, spec);
        }

        /** Returns whether this is a restore or a reset of a VM with persistent memory. */
        boolean replacesRegions() {
            return freshDisks && spec.extras().regions() != null;
        }

        /** Fails the request with a conflict. */
        void refuse(String why) {
            reply.accept(VmReply.failed(spec.name(), ErrorCode.CONFLICT, "VM " + spec.name() + " " + why));
        }
    }

    /** The guest was asked to shut down within {@code patienceS} seconds, and must not be restarted. */
    record ShutdownRequested(int patienceS, StopCause cause) implements VmCommand {}

    /** The request behind a {@link ShutdownRequested} did not reach the guest. */
    record ShutDownRefused() implements VmCommand {}

    /** The time for a requested shutdown has passed, so a guest that still runs has ignored the request. */
    record ShutdownIgnored(int life) implements VmCommand {}

    /** The guest's readiness or health has changed. */
    record GuestChanged(GuestView view) implements VmCommand {}

    /** The delay of the restart policy has passed. */
    record RestartDue(int life) implements VmCommand {}

    /** Replaces the VM's record, and so its epoch, after a migration was completed or aborted. */
    record ReplaceRecord(VmRecord record) implements VmCommand {}

    /** A step of a change has given a running or a stopped VM this spec. */
    record Reconfigured(ResolvedSpec spec, boolean running, Consumer<VmReply> reply)
            implements VmCommand, HostActor.Command {}

    /** The start has succeeded, with this machine and spec. */
    record Booted(RemoteMachine machine, ResolvedSpec spec) implements VmCommand {}

    /** A sleeping VM runs again, on this machine. */
    record Woke(RemoteMachine machine, Consumer<VmReply> reply) implements VmCommand {}

    /** Returns the VM's record after all earlier commands, which the host actor's copy may not reflect yet. */
    record Inspect(Consumer<VmRecord> reply) implements VmCommand {}

    /** The grace period for a shutdown has expired. */
    record GracePeriodExpired(int life) implements VmCommand {}

    /** An asynchronous operation has resulted in this lifecycle event. */
    record Outcome(VmEvent event, int life) implements VmCommand {}

    /** The VM's saved memory cannot be restored on this host. */
    record RestoreFailed(String why, int life) implements VmCommand {}

    /** The start has to wait. */
    record StartDeferred(String why) implements VmCommand {}

    /** It is time for the next attempt of a start that has to wait. */
    record RetryStart() implements VmCommand {}

    /** The start failed because a disk could not be resized. */
    record NotResized(DiskResizeException failure) implements VmCommand {}

    /** Returns the command that reports a failed boot. */
    static VmCommand notBooted(Throwable failure, int life) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof DiskResizeException e) {
                return new NotResized(e);
            }
            if (cause instanceof StartDeferredException) {
                return new StartDeferred(cause.getMessage());
            }
        }
        return Causes.of(failure) instanceof StateRefusedException
                ? new RestoreFailed(Causes.text(failure), life)
                : new Outcome(VmStatusMessages.notStarted(failure), life);
    }

    record Deleted(Throwable failure) implements VmCommand {}

    /** Reports the uptime of a machine that was running before this actor started. */
    record Uptime(long ms) implements VmCommand {}
}
