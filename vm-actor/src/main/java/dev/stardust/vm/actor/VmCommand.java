package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.function.Consumer;

/** What a {@link VmActor} can be told, by its host and by itself. */
sealed interface VmCommand {
    /** A user's wish, or a migration's step, as an event of the life cycle. */
    record Apply(VmEvent event, StopCause cause, Consumer<VmReply> reply) implements VmCommand {
        Apply(VmEvent event, Consumer<VmReply> reply) {
            this(event, StopCause.UNNAMED, reply);
        }
    }

    /** Its worker told of its machine. */
    record MachineTold(MachineStatus.Phase phase, String reason) implements VmCommand {}

    /** What it shall run as, whatever it does now. */
    record RunAs(ResolvedSpec spec, boolean freshDisks, boolean anew, Consumer<VmReply> reply) implements VmCommand {
        /** How the VM is ended that runs as that now: a guest all of whose writes are to be lost needs no time to write them. */
        VmEvent ending(ResolvedSpec now) {
            boolean keeps = !freshDisks || now.extras().mounts();
            return keeps ? new VmEvent.EndRequested() : new VmEvent.StopRequested();
        }

        /** Fails the request with a conflict. */
        void refuse(String why) {
            reply.accept(VmReply.failed(spec.name(), ErrorCode.CONFLICT, "VM " + spec.name() + " " + why));
        }
    }

    /** Its guest was asked to shut down, within so long: it is to stay so. */
    record StayDown(int patienceS, StopCause cause) implements VmCommand {}

    /** The request behind a {@link StayDown} did not reach the guest. */
    record ShutDownRefused() implements VmCommand {}

    /** By now a guest that was asked to shut down in that life would have. */
    record NotShutDown(int life) implements VmCommand {}

    /** Its guest looks like that now. */
    record GuestIs(GuestView view) implements VmCommand {}

    /** Its rules have it started, after that one of its lives. */
    record Revive(int life) implements VmCommand {}

    /** The epoch under which it goes on, after a migration that came back or was made. */
    record Reseat(VmRecord record) implements VmCommand {}

    /** What a start made, and of what. */
    record Booted(RemoteMachine machine, ResolvedSpec spec) implements VmCommand {}

    /** A guest had time to shut down, in that one of the VM's lives. */
    record ShutDownLasts(int life) implements VmCommand {}

    /** What came of something that was begun in that one of the VM's lives. */
    record Happened(VmEvent event, int life) implements VmCommand {}

    /** The memory that it was to go on from is of no use on this host. */
    record Unrestored(String why, int life) implements VmCommand {}

    /** The start failed because a disk could not be resized. */
    record NotResized(DiskResizeException failure) implements VmCommand {}

    /** Returns the command that reports a failed boot. */
    static VmCommand notBooted(Throwable failure, int life) {
        for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
            if (cause instanceof DiskResizeException e) {
                return new NotResized(e);
            }
        }
        return Causes.of(failure) instanceof StateRefusedException
                ? new Unrestored(Causes.text(failure), life)
                : new Happened(VmWords.notStarted(failure), life);
    }

    record Deleted(Throwable failure) implements VmCommand {}

    /** How long the machine ran already that was here before this actor. */
    record RunsFor(long ms) implements VmCommand {}
}
