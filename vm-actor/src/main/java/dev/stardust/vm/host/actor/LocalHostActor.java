package dev.stardust.vm.host.actor;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.CommandHold;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.Inventory;
import dev.stardust.vm.host.NetworkRequest;
import dev.stardust.vm.host.PortCheck;
import dev.stardust.vm.host.SecretCheck;
import dev.stardust.vm.host.SleepRequest;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.host.lifecycle.ShutDownGuest;
import dev.stardust.vm.host.lifecycle.VmActor;
import dev.stardust.vm.host.lifecycle.VmCommand;
import dev.stardust.vm.host.lifecycle.VmContext;
import dev.stardust.vm.host.lifecycle.VolumeLocks;
import dev.stardust.vm.host.lifecycle.WokeForSnapshot;
import dev.stardust.vm.host.move.MoveLock;
import dev.stardust.vm.host.service.Consoles;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.host.service.SerialLogs;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.network.BusyPorts;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.DeviceFault;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;

/** Implements {@link HostActor}: passes each request to the queue of the VM's {@link VmActor}. */
public final class LocalHostActor extends HostActor {
    /** The views of this many VMs always fit in one message. */
    private static final int VMS_PER_PAGE = 100;

    private record VmEnded(String vm) implements Command {}

    private record NamesakeCleared(StartVm request, Throwable failure) implements Command {}

    private record Ready(Throwable failure) implements Command {}

    private final String hostId;
    private final VmHost host;
    private final GuestHandler guests;
    private final VmContext.Services services;
    private final Function<String, Optional<RemoteMachine>> machines;
    private final NavigableMap<String, HostedVm> vms = new TreeMap<>();
    private final VolumeLocks volumes;
    private final GuestTracker guestTracker;
    private final Optional<IdleSleep> idle;
    private final Optional<LocalVmHost> local;
    private final ReleaseGate gate;
    private final RequestRouter router;

    private LocalHostActor(
            ActorContext<Command> context,
            String hostId,
            VmHost host,
            SerialLogs logs,
            Consoles consoles,
            GuestHandler guests,
            VmSaver bases,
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
     * Creates the actor, without VMs. It starts none until it has received {@link Adopt}.
     *
     * @param machines finds a VM's machine in the worker processes
     */
    public static Behavior<Command> behavior(
            String hostId,
            VmHost host,
            SerialLogs logs,
            Consoles consoles,
            GuestHandler guests,
            VmSaver bases,
            Function<String, Optional<RemoteMachine>> machines) {
        return Behaviors.setup(
                context -> new LocalHostActor(context, hostId, host, logs, consoles, guests, bases, machines));
    }

    @Override
    public Receive<Command> createReceive() {
        return router.addTo(newReceiveBuilder().onMessage(Command.class, gate::intercepts, m -> this))
                .onMessage(
                        SleepRequest.IdleTimes.class,
                        m -> handled(() -> m.idleMs()
                                .accept(idle.map(sleep -> sleep.watch().all()).orElse(Map.of()))))
                .onMessage(IdleSleep.Event.class, m -> handled(() -> idle.ifPresent(sleep -> sleep.handle(m))))
                .onMessage(
                        WokeForSnapshot.class,
                        m -> handled(() -> idle.ifPresent(sleep -> sleep.watch().wokeForSnapshot(m.vm()))))
                .onMessage(StartVm.class, m -> onStartVm(m, false))
                .onMessage(NamesakeCleared.class, this::onNamesakeCleared)
                .onMessage(DeleteVolume.class, this::onDeleteVolume)
                .onMessage(VolumeRequest.class, this::onVolumeOrder)
                .onMessage(Describe.class, this::onDescribe)
                .onMessage(GuestTracker.Event.class, this::onGuestEvent)
                .onMessage(ShutDownGuest.class, this::onShutDownGuest)
                .onMessage(
                        NetworkRequest.class,
                        m -> handled(() -> local.ifPresent(real ->
                                new NetworkRequestHandler(real.services().networks(), guests).handle(m))))
                .onMessage(PortCheck.class, m -> handled(() -> checkPorts(m)))
                .onMessage(SecretCheck.class, m -> handled(() -> checkSecrets(m)))
                .onMessage(DeviceFaulted.class, this::onDeviceFaulted)
                .onMessage(Adopt.class, this::onTakeUp)
                .onMessage(TakeIn.class, this::onTakeIn)
                .onMessage(MoveLock.class, this::onLockForMove)
                .onMessage(Lookup.class, this::onLookup)
                .onMessage(HostActor.LookupView.class, this::onLookupView)
                .onMessage(MachineChanged.class, this::onMachineTold)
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
            router.onAct(new LifecycleRequest(m.vm(), Verb.STOP, null, m.stopped(), m.replyTo())); // Saves the record.
        } else if (!router.isReady()) {
            m.replyTo().tell(router.stillStarting(m.vm()));
        } else {
            // During a shutdown, the start fails later instead. The VM then exists, and can start after 'node ready'.
            Optional<VmReply> refusal = host.policies().startRefusal(m.vm());
            if (refusal.isPresent() && refusal.get().code() == ErrorCode.CONFLICT) {
                return handled(() -> m.replyTo().tell(refusal.get()));
            }
            String used = volumes.reserve(m.vm(), m.spec().extras().volumes());
            if (!used.isEmpty()) {
                return handled(() -> m.replyTo().tell(VmReply.failed(m.vm(), ErrorCode.CONFLICT, used)));
            }
            VmRecord record = VmRecord.of(m.vm(), m.spec(), m.epoch(), VmState.STARTING, "")
                    .withHold(m.held() == null ? null : new CommandHold(null));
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

    private Behavior<Command> onVolumeOrder(VolumeRequest m) {
        Optional<String> writer = m.verb() == VolumeRequest.Verb.EXTEND ? volumes.writer(m.volume()) : Optional.empty();
        if (router.isReady() && writer.isPresent()) {
            router.extendVolume(writer.get(), m);
        } else if (router.isReady()) {
            volumes.perform(m);
        } else {
            m.replyTo().tell(new VolumeRequest.Done(router.stillStarting(""), null, null));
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

    private Behavior<Command> onTakeUp(Adopt m) {
        List<CompletableFuture<Void>> discarded = new ArrayList<>();
        for (Inventory.Step step : m.steps()) {
            if (step instanceof Inventory.Step.Adopt up) {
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

    private Behavior<Command> onLockForMove(MoveLock m) {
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

    private Behavior<Command> onLookupView(HostActor.LookupView m) {
        m.answer().accept(Optional.ofNullable(vms.get(m.vm())).map(HostedVm::view));
        return this;
    }

    private Behavior<Command> onMachineTold(MachineChanged m) {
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
            host.policies().changed(m.view());
        }
        if (before != null && !before.view().rests() && m.view().rests()) {
            host.policies().runEnded(m.view());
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

    private Behavior<Command> onShutDownGuest(ShutDownGuest m) {
        guestTracker.shutDown(m);
        statusChanged(m.vm());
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

    private static void checkPorts(PortCheck check) {
        Background.shared().run("check-ports", () -> check.replyTo()
                .tell(new PortCheck.Busy(check.ports().stream()
                        .filter(port -> BusyPorts.isInUse(port, check.udp()))
                        .toList())));
    }

    private void checkSecrets(SecretCheck check) {
        guests.agents().checkSecrets(check.files()).whenComplete((done, failure) -> check.replyTo()
                .tell(
                        failure == null
                                ? VmReply.done(check.vm())
                                : VmReply.failed(check.vm(), ErrorCode.REFUSED, Causes.text(failure))));
    }
}
