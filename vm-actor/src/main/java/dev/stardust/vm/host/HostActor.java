package dev.stardust.vm.host;

import com.fasterxml.jackson.annotation.JsonInclude;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.DeviceFault;
import dev.stardust.vm.worker.protocol.MachineInfo;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Supplier;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Receive;

/**
 * The actor that manages all VMs of one host, and its messages. Other nodes reach it at {@code /user/host}.
 * {@code LocalHostActor} is the implementation.
 */
public abstract class HostActor extends AbstractBehavior<HostActor.Command> {
    /** The actor's name on every node. */
    public static final String NAME = "host";

    /** A message to the host actor. */
    public interface Command {}

    /** Adds a new VM that the cluster state places on this host, and starts it unless it has a {@code stopped} cause. {@code held} is true for {@link Verb#START_HELD}, otherwise null. */
    public record StartVm(
            String vm,
            ResolvedSpec spec,
            long epoch,
            StopCause stopped,
            ActorRef<VmReply> replyTo,
            @JsonInclude(JsonInclude.Include.NON_NULL) Boolean held)
            implements Command, ClusterMessage {
        /** Creates a request that does not hold the main command. */
        public StartVm(String vm, ResolvedSpec spec, long epoch, StopCause stopped, ActorRef<VmReply> replyTo) {
            this(vm, spec, epoch, stopped, replyTo, null);
        }

        /** Creates a request that starts the VM. */
        public StartVm(String vm, ResolvedSpec spec, long epoch, ActorRef<VmReply> replyTo) {
            this(vm, spec, epoch, null, replyTo);
        }
    }

    /**
     * Makes an existing VM run with this spec. A VM that already does is left alone, and a stopped VM is started. A VM
     * with a different spec is shut down gracefully and restarted. The VM keeps its disks and addresses.
     *
     * @param freshDisks whether to discard everything that the VM wrote to its disks
     * @param anew whether to restart the VM even if its spec is unchanged
     */
    public record RunAs(String vm, ResolvedSpec spec, boolean freshDisks, boolean anew, ActorRef<VmReply> replyTo)
            implements Command, ClusterMessage {
        /** Creates a request that does not restart a VM whose spec is unchanged. */
        public RunAs(String vm, ResolvedSpec spec, boolean freshDisks, ActorRef<VmReply> replyTo) {
            this(vm, spec, freshDisks, false, replyTo);
        }
    }

    /** The lifecycle actions on a VM of this host. */
    public enum Verb {
        /** Stops the VM immediately. */
        STOP,
        /**
         * Stops the VM gracefully: asks the guest to shut down, and powers the VM off when the guest's time has passed.
         * The reply follows when the VM has stopped.
         */
        END,
        START,
        REMOVE,
        /** Presses the virtual power button, which asks the guest to shut down. */
        POWER_BUTTON,
        /** Asks the guest agent to shut the guest down. */
        SHUT_DOWN,
        PAUSE,
        UNPAUSE,
        SLEEP,
        WAKE,
        /** Starts the VM, but not its main command. */
        START_HELD,
        /** Starts a main command that is held. The reply follows when the command has started. */
        RELEASE
    }

    /**
     * Applies a lifecycle action to a VM.
     *
     * @param patienceS grace period for the main command in seconds; null for the VM's own setting
     * @param cause who or what stops the VM, for the actions that stop it
     */
    public record LifecycleRequest(String vm, Verb verb, Integer patienceS, StopCause cause, ActorRef<VmReply> replyTo)
            implements Command, ClusterMessage {
        public LifecycleRequest {
            cause = cause == null ? StopCause.UNNAMED : cause;
        }

        /** Creates a request that uses the VM's own grace period. */
        public LifecycleRequest(String vm, Verb verb, ActorRef<VmReply> replyTo) {
            this(vm, verb, null, null, replyTo);
        }
    }

    /** Deletes a named volume of this host. Fails if a VM of the host has the volume, even a stopped one. */
    public record DeleteVolume(String volume, ActorRef<VmReply> replyTo) implements Command, ClusterMessage {}

    /**
     * Lists the host's VMs.
     *
     * @param vm the only VM to report; null or empty for all VMs, one page at a time
     * @param after the name of the last VM of the previous page; may be null
     */
    public record Describe(String vm, String after, ActorRef<HostReport> replyTo) implements Command, ClusterMessage {}

    /**
     * One page of a host's VMs, sorted by name.
     *
     * @param more whether another page follows
     */
    public record HostReport(String host, List<VmView> vms, boolean more) implements ClusterMessage {
        public HostReport {
            vms = List.copyOf(vms);
        }
    }

    /**
     * Snapshots a VM: its memory, device state and disks, or only the disks if the VM is stopped.
     *
     * @param base the name of the snapshot or base
     * @param when the line that the guest must print first; empty to snapshot immediately
     * @param how the snapshot options; may be null
     */
    public record SaveBase(String vm, String base, String when, SnapshotOptions how, ActorRef<VmSaver.Saved> replyTo)
            implements Command, ClusterMessage {
        public SaveBase {
            how = how == null ? SnapshotOptions.WHOLE : how;
        }
    }

    /** Asks a running guest to give up a total of {@code targetMib} of memory through its balloon device. */
    public record SetBalloon(String vm, long targetMib, ActorRef<VmReply> replyTo) implements Command, ClusterMessage {}

    /**
     * Adopts or discards the VMs that the node found at startup. This and the following messages never leave the node.
     */
    public record Adopt(List<Inventory.Step> steps) implements Command {}

    /**
     * Applies a lifecycle event on behalf of a migration. If {@code record} is not null, it first replaces the VM's
     * record.
     */
    public record Step(String vm, VmEvent event, VmRecord record, Consumer<VmReply> reply) implements Command {}

    /** Adds a balloon to a running VM that has none. */
    public record AttachBalloon(String vm, Consumer<VmReply> reply) implements Command {}

    /** Registers the VM of an incoming migration. */
    public record TakeIn(VmRecord record, RemoteMachine machine, Runnable done) implements Command {}

    /** Looks up this host's record of a VM. */
    public record Lookup(String vm, Consumer<Optional<VmRecord>> answer) implements Command {}

    /** Looks up the status of one of this host's VMs. */
    public record LookupView(String vm, Consumer<Optional<VmView>> answer) implements Command {}

    /** A worker has reported a machine's status or exit. */
    public record MachineChanged(MachineInfo machine) implements Command {}

    /** A worker has reported that a guest violated a device's protocol. */
    public record DeviceFaulted(DeviceFault fault) implements Command {}

    /**
     * A VM reports its new state.
     *
     * @param suspendsOrResumes whether a pause, a sleep or a wake is running or waiting
     * @param onlyOperation whether nothing but the VM's operations has changed
     */
    public record VmChanged(VmView view, VmRecord record, boolean suspendsOrResumes, boolean onlyOperation)
            implements Command {}

    /** A VM's restart policy requests a start. */
    public record AutoRestart(String vm) implements Command {}

    /** A request of this node's background work for a VM's queue. */
    public interface BackgroundRequest extends Command {
        String vm();

        /** Receives the response if the host lacks the VM. */
        Consumer<VmReply> missing();

        /** Refuses the request before the host's actor exists. */
        default void refuse() {
            missing().accept(VmReply.failed(vm(), ErrorCode.REFUSED, "its host is still starting"));
        }
    }

    /** Queues the snapshot for a cached boot, which is taken only if the VM still runs on {@code machine}. */
    public record SaveBoot(
            String vm,
            Consumer<VmReply> missing,
            RemoteMachine machine,
            Supplier<CompletionStage<VmSaver.Saved>> snapshot,
            Consumer<VmSaver.Saved> reply)
            implements BackgroundRequest {}

    protected HostActor(ActorContext<Command> context) {
        super(context);
    }

    @Override
    public abstract Receive<Command> createReceive();
}
