package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.SleepOperations.Need;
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

    private static final long BYTES_PER_MIB = 1 << 20;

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

    /** @param suspendsOrResumes whether a pause, a sleep or a wake is running or waiting */
    record VmChanged(VmView view, VmRecord record, boolean suspendsOrResumes) implements Command {}

    /** A request of this node's background work for a VM's queue. {@code missing} is called if the host lacks the VM. */
    record Submit(String vm, Consumer<VmReply> missing, Consumer<VmContext> request) implements Command {
        /** Refuses the request before the host's actor exists. */
        void refuse() {
            missing.accept(VmReply.failed(vm, ErrorCode.REFUSED, "its host is still starting"));
        }
    }

    /** The VM's queue has admitted a request that the host answers. */
    private record Admitted(Runnable handler) implements Command {}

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
    private final GuestRequestHandler guestRequests;
    private final VolumeLocks volumes;
    private final GuestTracker guestTracker;
    private final GcRequestHandler gcRequests;
    private final MemoryRequestHandler memoryRequests;
    private final Optional<IdleSleep> idle;
    private final ReleaseGate gate;
    private boolean ready;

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
        memoryRequests = new MemoryRequestHandler(host, guests.agents());
        gcRequests = new GcRequestHandler(context, host, guests.agents(), vms, this::running);
        guestRequests = new GuestRequestHandler(hostId, host, vms, this::running, logs, consoles, guests);
        guestTracker =
                new GuestTracker(guests, host, context.getSelf(), (vm, command) -> forward(vm, command, reply -> {}));
        Optional<LocalVmHost> local = host instanceof LocalVmHost real ? Optional.of(real) : Optional.empty();
        idle = local.map(real -> new IdleSleep(context, real, guests, vms, guestTracker));
        local.ifPresent(real -> real.services().submitTo(context.getSelf()::tell));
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
        return newReceiveBuilder()
                .onMessage(Command.class, gate::intercepts, m -> this)
                .onMessage(Submit.class, m -> submit(m.vm(), m.missing(), m.request()))
                .onMessage(Admitted.class, m -> handled(m.handler()))
                .onMessage(Reconfigure.class, this::onReconfigure)
                .onMessage(
                        AttachBalloon.class,
                        m -> submit(m.vm(), m.reply(), vm -> new ChangeOperations(vm).attachBalloon(m.reply())))
                .onMessage(
                        SleepRequest.Pause.class,
                        m -> submit(m.vm(), m.reply(), vm -> new SleepOperations(vm).pause(m.why(), m.reply())))
                .onMessage(
                        SleepRequest.Sleep.class,
                        m -> submit(m.vm(), m.reply(), vm -> new SleepOperations(vm).sleep(m.why(), false, m.reply())))
                .onMessage(
                        SleepRequest.IdleTimes.class,
                        m -> handled(() -> m.idleMs()
                                .accept(idle.map(sleep -> sleep.watch().all()).orElse(Map.of()))))
                .onMessage(IdleSleep.Event.class, m -> handled(() -> idle.ifPresent(sleep -> sleep.handle(m))))
                .onMessage(
                        MigrationReport.class,
                        m -> submit(m.vm(), missing -> {}, vm -> new MigrationOperations(vm).report(m)))
                .onMessage(StartVm.class, m -> onStartVm(m, false))
                .onMessage(NamesakeCleared.class, this::onNamesakeCleared)
                .onMessage(RunAs.class, this::onRunAs)
                .onMessage(Act.class, this::onAct)
                .onMessage(DeleteVolume.class, this::onDeleteVolume)
                .onMessage(VolumeOrder.class, this::onVolumeOrder)
                .onMessage(Describe.class, this::onDescribe)
                .onMessage(GuestRequest.class, this::onGuestRequest)
                .onMessage(GuestTracker.Event.class, m -> handled(() -> guestTracker.handle(m)))
                .onMessage(SaveBase.class, this::onSaveBase)
                .onMessage(MemoryRequest.class, this::onMemoryRequest)
                .onMessage(
                        PressureRequest.Balloon.class,
                        m -> admit(
                                m.vm(),
                                OperationKind.BALLOON,
                                Need.NOTHING,
                                m.reply(),
                                () -> memoryRequests.handle(m, vms, this::running)))
                .onMessage(PressureRequest.class, m -> handled(() -> memoryRequests.handle(m, vms, this::running)))
                .onMessage(SecretCheck.class, m -> handled(() -> m.respond(guests)))
                .onMessage(SetBalloon.class, this::onSetBalloon)
                .onMessage(DeviceFaulted.class, this::onDeviceFaulted)
                .onMessage(GcRequest.class, this::onGcRequest)
                .onMessage(GcRequestHandler.CheckIdle.class, m -> handled(gcRequests::checkIdle))
                .onMessage(TakeUp.class, this::onTakeUp)
                .onMessage(
                        Step.class,
                        m -> forward(
                                m.vm(), new VmCommand.Submit(vm -> new MigrationOperations(vm).step(m)), m.reply()))
                .onMessage(TakeIn.class, this::onTakeIn)
                .onMessage(Lookup.class, this::onLookup)
                .onMessage(MachineTold.class, this::onMachineTold)
                .onMessage(VmChanged.class, this::onVmChanged)
                .onMessage(VmEnded.class, this::onVmEnded)
                .onMessage(AutoRestart.class, this::onAutoRestart)
                .onMessage(Ready.class, this::onReady)
                .build();
    }

    private Behavior<Command> handled(Runnable work) {
        work.run();
        return this;
    }

    /** Passes a request to a VM's queue. The actor of a VM that is gone may stop before it reads the request. */
    private Behavior<Command> submit(String vm, Consumer<VmReply> missing, Consumer<VmContext> request) {
        return isGone(vm)
                ? handled(() -> missing.accept(missing(vm)))
                : forward(vm, new VmCommand.Submit(request), missing);
    }

    private boolean isGone(String vm) {
        return !vms.containsKey(vm) || vms.get(vm).view().in(VmState.GONE);
    }

    /** Runs a handler of this actor when the VM's queue allows it. The handler reports a missing VM itself. */
    private Behavior<Command> admit(
            String vm, OperationKind kind, Need need, Consumer<VmReply> refusal, Runnable handler) {
        if (need != Need.NOTHING) {
            used(vm);
        }
        return submit(
                vm,
                missing -> handler.run(),
                context -> context.queue.submit(new SleepOperations(context)
                        .withGuest(
                                Operation.instant(kind, refusal, () -> context.parent.tell(new Admitted(handler))),
                                () -> need)));
    }

    private void used(String vm) {
        idle.ifPresent(sleep -> sleep.watch().used(vm));
    }

    private Behavior<Command> onGuestRequest(GuestRequest request) {
        guestTracker.noteSignal(request);
        if (request instanceof GuestRequest.AtConsole m) {
            return admit(
                    m.vm(),
                    OperationKind.ACCESS,
                    Need.RUNNING,
                    refusal -> m.replyTo().tell(ConsolePart.failed(refusal.message())),
                    () -> guestRequests.handle(m));
        }
        // These proceed at once, and wait for the guest agent while a sleeping VM wakes.
        if (request instanceof GuestRequest.BeginInGuest m) {
            admit(m.vm(), OperationKind.ACCESS, Need.RUNNING, refusal -> {}, () -> {});
        } else if (request instanceof GuestRequest.BeginCopy m) {
            admit(m.vm(), OperationKind.ACCESS, Need.RUNNING, refusal -> {}, () -> {});
        }
        return handled(() -> guestRequests.handle(request));
    }

    private Behavior<Command> onGcRequest(GcRequest m) {
        boolean automatic = GcRequestHandler.IDLE.equals(m.trigger()) || PressureRequest.GC_TRIGGER.equals(m.trigger());
        return admit(
                m.vm(),
                OperationKind.ACCESS,
                automatic ? Need.NOTHING : Need.RUNNING,
                refusal -> m.replyTo()
                        .tell(GcSequence.failed(m.vm(), new ClusterException(refusal.code(), refusal.message()), null)),
                () -> gcRequests.handle(m));
    }

    private Behavior<Command> onMemoryRequest(MemoryRequest m) {
        boolean shows = m.verb() == MemoryRequest.Verb.SHOW;
        return admit(
                m.vm(),
                shows ? OperationKind.ACCESS : OperationKind.QUERY,
                shows ? Need.NOTHING : Need.RUNNING,
                refusal -> m.replyTo().tell(new MemoryRequest.Response(refusal, null, null)),
                () -> memoryRequests.handle(m, vms.get(m.vm())));
    }

    /** A snapshot does not count as use, because scheduled ones must not keep a VM awake. */
    private Behavior<Command> onSaveBase(SaveBase m) {
        return submit(
                m.vm(),
                missing -> m.replyTo()
                        .tell(BaseSaver.Saved.failed(OperationKind.SNAPSHOT.cannot(m.vm()) + "it is not on this host")),
                vm -> new SnapshotOperations(vm).take(m));
    }

    private Behavior<Command> onReconfigure(Reconfigure m) {
        if (!m.dryRun()) {
            used(m.vm());
        }
        return submit(
                m.vm(),
                missing -> ChangeOperations.untried(m)
                        .accept(VmReply.failed(
                                m.vm(),
                                ErrorCode.CONFLICT,
                                "VM " + m.vm() + " has not started on its host yet. Try again shortly")),
                vm -> new ChangeOperations(vm).reconfigure(m));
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
        } else if (m.stopped() != null && ready && !namesakeCleared) {
            getContext().pipeToSelf(host.clearNamesake(m.vm()), (done, failure) -> new NamesakeCleared(m, failure));
        } else if (m.stopped() != null && ready) {
            VmRecord record = VmRecord.stopped(m.spec(), m.epoch(), m.stopped());
            spawn(record, VmActor.resume(services, getContext().getSelf(), record, VmState.STOPPED, null));
            return onAct(new Act(m.vm(), Verb.STOP, null, m.stopped(), m.replyTo())); // Saves the record.
        } else if (!ready) {
            m.replyTo().tell(stillStarting(m.vm()));
        } else {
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

    private Behavior<Command> onRunAs(RunAs m) {
        SpecRequest request = new SpecRequest(m.spec(), m.freshDisks(), m.anew());
        return submitStart(m.vm(), m.replyTo()::tell, vm -> vm.runAs(request, m.replyTo()::tell));
    }

    private Behavior<Command> onAutoRestart(AutoRestart m) {
        return submitStart(m.vm(), refusal -> {}, LifecycleOperations::restartByPolicy);
    }

    private Behavior<Command> submitStart(String vm, Consumer<VmReply> refusal, Consumer<LifecycleOperations> start) {
        return ready
                ? submit(vm, refusal, context -> start.accept(new LifecycleOperations(context)))
                : handled(() -> refusal.accept(stillStarting(vm)));
    }

    private VmReply missing(String vm) {
        return ready
                ? VmReply.failed(vm, ErrorCode.NOT_FOUND, "no VM " + vm + " on host " + hostId)
                : stillStarting(vm);
    }

    private VmReply stillStarting(String vm) {
        return VmReply.failed(vm, ErrorCode.REFUSED, "host " + hostId + " is still starting. Try again shortly");
    }

    private Behavior<Command> onDeleteVolume(DeleteVolume m) {
        if (ready) {
            volumes.delete(m.volume(), m.replyTo()::tell);
        } else {
            m.replyTo().tell(stillStarting(""));
        }
        return this;
    }

    private Behavior<Command> onVolumeOrder(VolumeOrder m) {
        if (ready) {
            volumes.perform(m);
        } else {
            m.replyTo().tell(new VolumeOrder.Done(stillStarting(""), null, null));
        }
        return this;
    }

    private Behavior<Command> onAct(Act m) {
        Consumer<VmReply> reply = m.replyTo()::tell;
        if (m.verb() == Verb.WAKE) {
            used(m.vm());
        }
        return switch (m.verb()) {
            case START -> submitStart(m.vm(), reply, vm -> vm.start(reply));
            case STOP, END ->
                submit(m.vm(), reply, vm -> new LifecycleOperations(vm).stop(m.verb() == Verb.END, m.cause(), reply));
            // A second removal must not report a VM as absent while its files are still being deleted.
            case REMOVE ->
                forward(
                        m.vm(),
                        new VmCommand.Submit(vm -> new LifecycleOperations(vm).remove(m.cause(), reply)),
                        reply);
            case POWER_BUTTON, SHUT_DOWN -> submit(m.vm(), reply, vm -> new LifecycleOperations(vm).shutDown(m));
            case PAUSE ->
                submit(m.vm(), reply, vm -> new SleepOperations(vm)
                        .pause(new SleepRequest.Reason(m.cause().text()), reply));
            case SLEEP ->
                submit(m.vm(), reply, vm -> new SleepOperations(vm)
                        .sleep(new SleepRequest.Reason(m.cause().text()), true, reply));
            case UNPAUSE -> submit(m.vm(), reply, vm -> new SleepOperations(vm).unpause(reply));
            case WAKE -> submit(m.vm(), reply, vm -> new SleepOperations(vm).wake(reply));
        };
    }

    private Behavior<Command> onSetBalloon(SetBalloon m) {
        return admit(m.vm(), OperationKind.BALLOON, Need.RUNNING, m.replyTo()::tell, () -> running(m.vm())
                .ifPresentOrElse(
                        machine -> memoryRequests
                                .setBalloon(vms.get(m.vm()), machine, m.targetMib() * BYTES_PER_MIB)
                                .whenComplete((done, failure) -> m.replyTo()
                                        .tell(
                                                failure == null
                                                        ? VmReply.done(m.vm())
                                                        : VmReply.failed(
                                                                m.vm(), ErrorCode.REFUSED, Causes.text(failure)))),
                        () -> m.replyTo()
                                .tell(VmReply.failed(
                                        m.vm(),
                                        ErrorCode.CONFLICT,
                                        OperationKind.BALLOON.cannot(m.vm()) + "it is not running"))));
    }

    private Behavior<Command> onDeviceFaulted(DeviceFaulted m) {
        DeviceFault fault = m.fault();
        getContext().getLog().warn("VM {}: {}: {}", fault.vm(), fault.device(), fault.message());
        return this;
    }

    /** Returns the VM's machine if the VM is running on this host. */
    private Optional<RemoteMachine> running(String vm) {
        HostedVm kept = vms.get(vm);
        return kept == null || !kept.view().in(VmState.RUNNING) ? Optional.empty() : machines.apply(vm);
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
        ready = discarded.isEmpty(); // On a host that has just joined, the very next message may be a start.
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
        ready = true;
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
        guestTracker.onStateChange(m.view(), m.record());
        return this;
    }

    private Behavior<Command> onVmEnded(VmEnded m) {
        vms.remove(m.vm());
        volumes.forget(m.vm());
        guestTracker.forget(m.vm());
        return this;
    }

    private Behavior<Command> forward(String vm, VmCommand command, Consumer<VmReply> reply) {
        HostedVm kept = vms.get(vm);
        if (kept == null) {
            reply.accept(missing(vm));
        } else {
            kept.actor().tell(command);
        }
        return this;
    }

    private void spawn(VmRecord record, Behavior<VmCommand> behavior) {
        volumes.update(record.name(), record.state(), record.spec().extras().volumes());
        ActorRef<VmCommand> actor = getContext().spawn(behavior, "vm-" + record.name() + "-" + record.epoch());
        getContext().watchWith(actor, new VmEnded(record.name()));
        vms.put(record.name(), new HostedVm(actor, VmView.of(record), record, false));
    }
}
