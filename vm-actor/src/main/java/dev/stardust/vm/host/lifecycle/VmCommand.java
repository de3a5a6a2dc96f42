package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.machine.EndCause;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.host.GuestView;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.machine.DiskResizeException;
import dev.stardust.vm.machine.StateRefusedException;
import dev.stardust.vm.memory.persistent.StartDeferredException;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.function.Consumer;

/**
 * A message to a {@link VmActor}, from its host actor or from itself. The field {@code life} identifies the VM's run,
 * so that the actor can ignore messages from before a restart.
 */
public sealed interface VmCommand {
    /** Adds an operation to the VM's queue. */
    record Submit(Consumer<VmContext> request) implements VmCommand {}

    /** Runs a task of an operation, or of a timer, on the actor. */
    record Run(Runnable task) implements VmCommand {}

    /** Applies a lifecycle event that the guest or a running operation has caused. */
    record Apply(VmEvent event, Consumer<VmReply> reply) implements VmCommand {}

    /** The worker has reported the machine's status. */
    record MachineReport(MachineStatus.Phase phase, String reason, EndCause cause) implements VmCommand {}

    /** The time for a requested shutdown has passed, so a guest that still runs has ignored the request. */
    record ShutdownIgnored(int life) implements VmCommand {}

    /** The guest's readiness or health has changed. */
    record GuestChanged(GuestView view) implements VmCommand {}

    /** The delay of the restart policy has passed. */
    record RestartDue(int life) implements VmCommand {}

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
