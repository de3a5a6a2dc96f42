package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.worker.DeviceFault;
import dev.stardust.vm.worker.MachineInfo;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;

/**
 * The actor that manages all VMs of one host. It passes each request to the queue of the VM's {@link VmActor}. Other
 * nodes reach it at {@code /user/host}.
 */
public final class HostActor extends AbstractBehavior<HostActor.Command> {
    /** The actor's name on every node. */
    public static final String NAME = "host";

    /** The views of this many VMs always fit in one message. */
    private static final int VMS_PER_PAGE = 100;

    /** A message to the host actor. */
    public interface Command {}

    /** Adds a new VM that the cluster state places on this host, and starts it unless it has a {@code stopped} cause. */
    public record StartVm(String vm, ResolvedSpec spec, long epoch, StopCause stopped, ActorRef<VmReply> replyTo)
            implements Command, ClusterMessage {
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
        /** Stops the VM gracefully: a guest with an agent gets time to flush its disks. */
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
        WAKE
    }

    /**
     * Applies a lifecycle action to a VM.
     *
     * @param patienceS grace period for the main command in seconds; null for the VM's own setting, and from an
     *     older node
     * @param cause who or what stops the VM, for the actions that stop it; an older node sends none
     */
    public record Act(String vm, Verb verb, Integer patienceS, StopCause cause, ActorRef<VmReply> replyTo)
            implements Command, ClusterMessage {
        public Act {
            cause = cause == null ? StopCause.UNNAMED : cause;
        }

        /** Creates a request without a stop cause. */
        public Act(String vm, Verb verb, Integer patienceS, ActorRef<VmReply> replyTo) {
            this(vm, verb, patienceS, null, replyTo);
        }

        /** Creates a request that uses the VM's own grace period. */
        public Act(String vm, Verb verb, ActorRef<VmReply> replyTo) {
            this(vm, verb, null, replyTo);
        }
    }

    /** Deletes a named volume of this host. Fails if a VM of the host has the volume, even a stopped one. */
    public record DeleteVolume(String volume, ActorRef<VmReply> replyTo) implements Command, ClusterMessage {}

    /**
     * Lists the host's VMs.
     *
     * @param vm the only VM to report; null or empty for all VMs, one page at a time
     * @param after the name of the last VM of the previous page; null from an older node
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
     * @param how the snapshot options; null from an older node
     */
    public record SaveBase(String vm, String base, String when, Keeping how, ActorRef<BaseSaver.Saved> replyTo)
            implements Command, ClusterMessage {
        public SaveBase {
            how = how == null ? Keeping.WHOLE : how;
        }
    }

    /** Asks a running guest to give up a total of {@code targetMib} of memory through its balloon device. */
    public record SetBalloon(String vm, long targetMib, ActorRef<VmReply> replyTo) implements Command, ClusterMessage {}

    /**
     * Adopts or discards the VMs that the node found at startup. This and the following messages never leave the node.
     */
    public record TakeUp(List<Inventory.Step> steps) implements Command {}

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

    /** A worker has reported a machine's status or exit. */
    public record MachineTold(MachineInfo machine) implements Command {}

    /** A worker has reported that a guest violated a device's protocol. */
    public record DeviceFaulted(DeviceFault fault) implements Command {}

    /**
     * @param suspendsOrResumes whether a pause, a sleep or a wake is running or waiting
     * @param onlyOperation whether nothing but the VM's operations has changed
     */
    record VmChanged(VmView view, VmRecord record, boolean suspendsOrResumes, boolean onlyOperation)
            implements Command {}

    /** A request of this node's background work for a VM's queue. {@code missing} is called if the host lacks the VM. */
    record Submit(String vm, Consumer<VmReply> missing, Consumer<VmContext> request) implements Command {
        /** Refuses the request before the host's actor exists. */
        void refuse() {
            missing.accept(VmReply.failed(vm, ErrorCode.REFUSED, "its host is still starting"));
        }
    }

    /** A VM's restart policy requests a start. */
    record AutoRestart(String vm) implements Command {}

    private record VmEnded(String vm) implements Command {}

    private record NamesakeCleared(StartVm request, Throwable failure) implements Command {}

    private record Ready(Throwable failure) implements Command {}

    record HostedVm(ActorRef<VmCommand> actor, VmView view, VmRecord record, boolean suspendsOrResumes) {}

    private final String hostId;
    private final VmHost host;
    private final GuestWork guests;
    private final VmContext.Services services;
    private final Function<String, Optional<RemoteMachine>> machines;
    private final NavigableMap<String, HostedVm> vms = new TreeMap<>();
    private final VolumeLocks volumes;
    private final GuestTracker guestTracker;
    private final Optional<IdleSleep> idle;
    private final Optional<LocalVmHost> local;
    private final ReleaseGate gate;
    private final RequestRouter router;

    private HostActor(
            ActorContext<Command> context,
            String hostId,
            VmHost host,
            SerialLogs logs,
            Consoles consoles,
            GuestWork guests,
            BaseSaver bases,
            Function<String, Optional<RemoteMachine>> machines) {
        super(context);
        this.hostId = hostId;
        this.host = host;
        this.guests = guests;
        this.machines = machines;
        volumes = new VolumeLocks(host, bases);
        services = new VmContext.Services(host, guests, bases, volumes);
        guestTracker = new GuestTracker(guests, host, context.getSelf(), this::tell);
        local = host instanceof LocalVmHost real ? Optional.of(real) : Optional.empty();
        idle = local.map(real -> new IdleSleep(context, real, guests, vms, guestTracker));
        local.ifPresent(real -> real.services().submitTo(context.getSelf()::tell));
        router = new RequestRouter(context, hostId, services, vms, machines, logs, consoles, guestTracker, idle);
        gate = new ReleaseGate(
                vms,
                request -> context.scheduleOnce(ReleaseGate.RECHECK, context.getSelf(), request),
                System::nanoTime);
    }

    /**
     * Creates the actor, without VMs. It starts none until it has received {@link TakeUp}.
     *
     * @param machines finds a VM's machine in the worker processes
     */
    public static Behavior<Command> create(
            String hostId,
            VmHost host,
            SerialLogs logs,
            Consoles consoles,
            GuestWork guests,
            BaseSaver bases,
            Function<String, Optional<RemoteMachine>> machines) {
        return Behaviors.setup(
                context -> new HostActor(context, hostId, host, logs, consoles, guests, bases, machines));
    }

    @Override
    public Receive<Command> createReceive() {
        return router.addTo(newReceiveBuilder().onMessage(Command.class, gate::intercepts, m -> this))
                .onMessage(
                        SleepRequest.IdleTimes.class,
                        m -> handled(() -> m.idleMs()
                                .accept(idle.map(sleep -> sleep.watch().all()).orElse(Map.of()))))
                .onMessage(IdleSleep.Event.class, m -> handled(() -> idle.ifPresent(sleep -> sleep.handle(m))))
                .onMessage(StartVm.class, m -> onStartVm(m, false))
                .onMessage(NamesakeCleared.class, this::onNamesakeCleared)
                .onMessage(DeleteVolume.class, this::onDeleteVolume)
                .onMessage(VolumeOrder.class, this::onVolumeOrder)
                .onMessage(Describe.class, this::onDescribe)
                .onMessage(GuestTracker.Event.class, this::onGuestEvent)
                .onMessage(
                        NetworkRequest.class,
                        m -> handled(() -> local.ifPresent(
                                real -> new NetworkRequestHandler(real.services().networks, guests).handle(m))))
                .onMessage(SecretCheck.class, m -> handled(() -> m.respond(guests)))
                .onMessage(DeviceFaulted.class, this::onDeviceFaulted)
                .onMessage(TakeUp.class, this::onTakeUp)
                .onMessage(TakeIn.class, this::onTakeIn)
                .onMessage(MoveHold.Lock.class, this::onLockForMove)
                .onMessage(Lookup.class, this::onLookup)
                .onMessage(MachineTold.class, this::onMachineTold)
                .onMessage(VmChanged.class, this::onVmChanged)
                .onMessage(VmEnded.class, this::onVmEnded)
                .onMessage(Ready.class, this::onReady)
                .build();
    }

    private Behavior<Command> handled(Runnable work) {
        work.run();
        return this;
    }

    private Behavior<Command> onNamesakeCleared(NamesakeCleared m) {
        StartVm start = m.request();
        return m.failure() == null
                ? onStartVm(start, true)
                : handled(() ->
                        start.replyTo().tell(VmReply.failed(start.vm(), ErrorCode.INTERNAL, Causes.text(m.failure()))));
    }

    private Behavior<Command> onStartVm(StartVm m, boolean namesakeCleared) {
        if (vms.containsKey(m.vm())) {
            m.replyTo()
                    .tell(VmReply.failed(m.vm(), ErrorCode.CONFLICT, "VM " + m.vm() + " already exists on this host"));
        } else if (m.stopped() != null && router.isReady() && !namesakeCleared) {
            getContext().pipeToSelf(host.clearNamesake(m.vm()), (done, failure) -> new NamesakeCleared(m, failure));
        } else if (m.stopped() != null && router.isReady()) {
            VmRecord record = VmRecord.stopped(m.spec(), m.epoch(), m.stopped());
            spawn(record, VmActor.resume(services, getContext().getSelf(), record, VmState.STOPPED, null));
            router.onAct(new Act(m.vm(), Verb.STOP, null, m.stopped(), m.replyTo())); // Saves the record.
        } else if (!router.isReady()) {
            m.replyTo().tell(router.stillStarting(m.vm()));
        } else {
            // During a shutdown, the start fails later instead. The VM then exists, and can start after 'node ready'.
            Optional<VmReply> refusal = host.care().startRefusal(m.vm());
            if (refusal.isPresent() && refusal.get().code() == ErrorCode.CONFLICT) {
                return handled(() -> m.replyTo().tell(refusal.get()));
            }
            String used = volumes.reserve(m.vm(), m.spec().extras().volumes());
            if (!used.isEmpty()) {
                return handled(() -> m.replyTo().tell(VmReply.failed(m.vm(), ErrorCode.CONFLICT, used)));
            }
            VmRecord record = VmRecord.of(m.vm(), m.spec(), m.epoch(), VmState.STARTING, "");
            spawn(record, VmActor.start(services, getContext().getSelf(), record, m.replyTo()::tell));
            volumes.unreserve(m.vm());
        }
        return this;
    }

    private Behavior<Command> onDeleteVolume(DeleteVolume m) {
        if (router.isReady()) {
            volumes.delete(m.volume(), m.replyTo()::tell);
        } else {
            m.replyTo().tell(router.stillStarting(""));
        }
        return this;
    }

    private Behavior<Command> onVolumeOrder(VolumeOrder m) {
        if (router.isReady()) {
            volumes.perform(m);
        } else {
            m.replyTo().tell(new VolumeOrder.Done(router.stillStarting(""), null, null));
        }
        return this;
    }

    private Behavior<Command> onDeviceFaulted(DeviceFaulted m) {
        DeviceFault fault = m.fault();
        getContext().getLog().warn("VM {}: {}: {}", fault.vm(), fault.device(), fault.message());
        return this;
    }

    private Behavior<Command> onDescribe(Describe m) {
        boolean one = m.vm() != null && !m.vm().isEmpty();
        NavigableMap<String, HostedVm> rest =
                one ? vms.subMap(m.vm(), true, m.vm(), true) : vms.tailMap(m.after() == null ? "" : m.after(), false);
        List<VmView> part = rest.values().stream()
                .limit(VMS_PER_PAGE)
                .map(kept -> guestTracker.withGuestStatus(kept.view()))
                .toList();
        m.replyTo().tell(new HostReport(hostId, part, rest.size() > part.size()));
        return this;
    }

    /** Returns whether the VM's guest is executing on this host. */
    static boolean isExecutingHere(VmView view) {
        return view.in(VmState.RUNNING, VmState.OUTGOING, VmState.STOPPING);
    }

    private Behavior<Command> onTakeUp(TakeUp m) {
        List<CompletableFuture<Void>> discarded = new ArrayList<>();
        for (Inventory.Step step : m.steps()) {
            if (step instanceof Inventory.Step.TakeUp up) {
                RemoteMachine machine =
                        up.machine() ? machines.apply(up.record().name()).orElse(null) : null;
                spawn(up.record(), VmActor.resume(services, getContext().getSelf(), up.record(), up.state(), machine));
            } else if (step instanceof Inventory.Step.Discard discard) {
                getContext()
                        .getLog()
                        .info(
                                "discarding the local copy of VM {}: the cluster state does not assign it to this host",
                                discard.vm());
                discarded.add(discard(discard.vm()).toCompletableFuture());
            }
        }
        router.setReady(discarded.isEmpty()); // On a host that has just joined, the very next message may be a start.
        getContext()
                .pipeToSelf(
                        CompletableFuture.allOf(discarded.toArray(CompletableFuture[]::new)),
                        (done, failure) -> new Ready(failure));
        return this;
    }

    private Behavior<Command> onReady(Ready m) {
        if (m.failure() != null) {
            getContext()
                    .getLog()
                    .warn("cannot discard all local copies of VMs that are not assigned to this host", m.failure());
        }
        router.setReady(true);
        return this;
    }

    private CompletionStage<Void> discard(String vm) {
        CompletionStage<Void> ended =
                machines.apply(vm).map(RemoteMachine::destroy).orElse(CompletableFuture.completedFuture(null));
        return ended.exceptionally(failure -> null).thenCompose(done -> host.delete(vm));
    }

    private Behavior<Command> onTakeIn(TakeIn m) {
        if (!vms.containsKey(m.record().name())) {
            spawn(
                    m.record(),
                    VmActor.resume(services, getContext().getSelf(), m.record(), VmState.INCOMING, m.machine()));
        }
        m.done().run();
        return this;
    }

    private Behavior<Command> onLockForMove(MoveHold.Lock m) {
        try {
            if (!router.isReady()) {
                router.stillStarting("").orThrow();
            }
            for (VmRecord vm : m.arriving()) {
                if (vms.containsKey(vm.name())) {
                    throw new ClusterException(
                            ErrorCode.CONFLICT,
                            "another copy of VM " + vm.name() + " is still on that host: try again shortly");
                }
            }
            Runnable unlock = volumes.lockForMove(m.volumes(), m.allowsReaders());
            m.arriving()
                    .forEach(vm ->
                            spawn(vm, VmActor.resume(services, getContext().getSelf(), vm, vm.state(), null)));
            m.unlock().complete(unlock);
        } catch (ClusterException e) {
            m.unlock().completeExceptionally(e);
        }
        return this;
    }

    private Behavior<Command> onLookup(Lookup m) {
        m.answer().accept(Optional.ofNullable(vms.get(m.vm())).map(HostedVm::record));
        return this;
    }

    private Behavior<Command> onMachineTold(MachineTold m) {
        HostedVm kept = vms.get(m.machine().vm());
        if (kept != null && kept.record().epoch() <= m.machine().epoch()) {
            kept.actor()
                    .tell(new VmCommand.MachineReport(
                            m.machine().phase(),
                            m.machine().reason(),
                            m.machine().cause()));
        }
        return this;
    }

    private Behavior<Command> onVmChanged(VmChanged m) {
        HostedVm before = vms.get(m.view().name());
        if (before == null || !before.view().state().equals(m.view().state())) {
            host.care().changed(m.view());
        }
        vms.computeIfPresent(
                m.view().name(), (vm, kept) -> new HostedVm(kept.actor(), m.view(), m.record(), m.suspendsOrResumes()));
        if (before != null && before.suspendsOrResumes() && !m.suspendsOrResumes()) {
            idle.ifPresent(sleep -> sleep.settled(m.view().name()));
        }
        if (!m.onlyOperation()) {
            guestTracker.onStateChange(m.view(), m.record());
            statusChanged(m.view().name());
        }
        return this;
    }

    private Behavior<Command> onGuestEvent(GuestTracker.Event event) {
        guestTracker.handle(event);
        statusChanged(event.vm());
        return this;
    }

    private void statusChanged(String name) {
        HostedVm vm = vms.get(name);
        if (vm != null && !guestTracker.isMigratingPaused(vm.view())) {
            local.ifPresent(
                    real -> real.hooks().statusChanged(vm.record().spec(), guestTracker.withGuestStatus(vm.view())));
        }
    }

    private Behavior<Command> onVmEnded(VmEnded m) {
        vms.remove(m.vm());
        volumes.forget(m.vm());
        router.removed(m.vm());
        guestTracker.forget(m.vm());
        return this;
    }

    private void tell(String vm, VmCommand command) {
        router.forward(vm, command, missing -> {});
    }

    private void spawn(VmRecord record, Behavior<VmCommand> behavior) {
        volumes.update(record.name(), record.state(), record.spec().extras().volumes());
        ActorRef<VmCommand> actor = getContext().spawn(behavior, "vm-" + record.name() + "-" + record.epoch());
        getContext().watchWith(actor, new VmEnded(record.name()));
        vms.put(record.name(), new HostedVm(actor, VmView.of(record), record, false));
    }
}
