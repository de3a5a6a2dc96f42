package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.Machine;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.worker.DeviceFault;
import dev.stardust.vm.worker.MachineInfo;
import dev.stardust.vm.worker.RemoteMachine;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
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

/** The VMs of one host: a {@link VmActor} each. Known to other hosts as {@code /user/host}. */
public final class HostActor extends AbstractBehavior<HostActor.Command> {
    /** The name under which a node spawns it. */
    public static final String NAME = "host";

    private static final long BYTES_PER_MIB = 1 << 20;

    /** So many VMs fit a message, whatever is said of them. */
    private static final int MOST_DESCRIBED = 100;

    /** What it can be told. */
    public interface Command {}

    /** Start a VM that the registry has placed here. */
    public record StartVm(String vm, ResolvedSpec spec, long epoch, ActorRef<VmReply> replyTo)
            implements Command, ClusterMessage {}

    /**
     * Let a VM that is here run as this says: nothing is done to one that does, one at rest is started, one that is made
     * of something else is ended in good order and started anew. It keeps its disks and addresses.
     *
     * @param freshDisks whether what it wrote to its disks is to be lost
     * @param anew whether it is restarted in any case
     */
    public record RunAs(String vm, ResolvedSpec spec, boolean freshDisks, boolean anew, ActorRef<VmReply> replyTo)
            implements Command, ClusterMessage {
        /** One that restarts no VM that is as it says. */
        public RunAs(String vm, ResolvedSpec spec, boolean freshDisks, ActorRef<VmReply> replyTo) {
            this(vm, spec, freshDisks, false, replyTo);
        }
    }

    /** What a user can do to a VM that is here. */
    public enum Verb {
        /** Ends it at once. */
        STOP,
        /** Ends it; a guest with an agent has time to write all to its disks. */
        END,
        START,
        REMOVE,
        /** Asks the guest to shut down by itself. */
        POWER_BUTTON,
        /** Asks the agent in the guest to shut it down. */
        SHUT_DOWN
    }

    /**
     * Do that.
     *
     * @param patienceS how long the guest's command may take to end, or null for what its VM says; null of an older version
     * @param cause who or what stops the VM, for the verbs that do; an older version sends none
     */
    public record Act(String vm, Verb verb, Integer patienceS, StopCause cause, ActorRef<VmReply> replyTo)
            implements Command, ClusterMessage {
        public Act {
            cause = cause == null ? StopCause.UNNAMED : cause;
        }

        /** Without a cause. */
        public Act(String vm, Verb verb, Integer patienceS, ActorRef<VmReply> replyTo) {
            this(vm, verb, patienceS, null, replyTo);
        }

        /** With no patience in particular. */
        public Act(String vm, Verb verb, ActorRef<VmReply> replyTo) {
            this(vm, verb, null, replyTo);
        }
    }

    /** Delete a named volume of this host, which no VM here may have. */
    public record DeleteVolume(String volume, ActorRef<VmReply> replyTo) implements Command, ClusterMessage {}

    /**
     * What is here?
     *
     * @param vm name of the only VM of interest; none for all, a part at a time
     * @param after name of the last VM of the part before; null of an older version
     */
    public record Describe(String vm, String after, ActorRef<HostReport> replyTo) implements Command, ClusterMessage {}

    /**
     * VMs of a host, by their names.
     *
     * @param more whether others come after them
     */
    public record HostReport(String host, List<VmView> vms, boolean more) implements ClusterMessage {
        public HostReport {
            vms = List.copyOf(vms);
        }
    }

    /**
     * Keep a VM as it is at one moment: memory, devices and disks, or the disks alone of one at rest.
     *
     * @param base what it is to be called
     * @param when the line that its guest prints first; empty for at once
     * @param how null of an older version
     */
    public record SaveBase(String vm, String base, String when, Keeping how, ActorRef<BaseSaver.Saved> replyTo)
            implements Command, ClusterMessage {
        public SaveBase {
            how = how == null ? Keeping.WHOLE : how;
        }
    }

    /** Ask a running VM's guest to give so much memory up in all. */
    public record SetBalloon(String vm, long targetMib, ActorRef<VmReply> replyTo) implements Command, ClusterMessage {}

    /** From here on only this node itself. What it found when it was started. */
    public record TakeUp(List<Inventory.Step> steps) implements Command {}

    /** A migration's step: an event of the VM's life. {@code record} replaces the VM's before, when not null. */
    public record Step(String vm, VmEvent event, VmRecord record, Consumer<VmReply> reply) implements Command {}

    /** A migration brings a VM in. */
    public record TakeIn(VmRecord record, RemoteMachine machine, Runnable done) implements Command {}

    /** What does this host keep of a VM? */
    public record Lookup(String vm, Consumer<Optional<VmRecord>> answer) implements Command {}

    /** A worker told of a machine, or of its end. */
    public record MachineTold(MachineInfo machine) implements Command {}

    /** A worker told of a guest that broke a device's rules. */
    public record DeviceFaulted(DeviceFault fault) implements Command {}

    record VmChanged(VmView view, VmRecord record) implements Command {}

    /** The rules of a VM have it started. */
    record Revive(String vm) implements Command {}

    private record VmEnded(String vm) implements Command {}

    private record Ready(Throwable failure) implements Command {}

    record Kept(ActorRef<VmCommand> actor, VmView view, VmRecord record) {}

    private final String hostId;
    private final VmHost host;
    private final GuestWork guests;
    private final BaseSaver bases;
    private final Function<String, Optional<RemoteMachine>> machines;
    private final NavigableMap<String, Kept> vms = new TreeMap<>();
    private final GuestDesk guestDesk;
    private final VolumeDesk volumes;
    private final HostGuests hostGuests;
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
        this.bases = bases;
        this.machines = machines;
        volumes = new VolumeDesk(host, bases, vms);
        guestDesk = new GuestDesk(hostId, host, vms, this::running, logs, consoles, guests);
        hostGuests =
                new HostGuests(guests, host, context.getSelf(), (vm, command) -> forward(vm, command, reply -> {}));
    }

    /**
     * A host without VMs, which answers once it was told what to {@link TakeUp}.
     *
     * @param machines finds a machine in the workers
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
                .onMessage(StartVm.class, this::onStartVm)
                .onMessage(RunAs.class, this::onRunAs)
                .onMessage(Act.class, this::onAct)
                .onMessage(DeleteVolume.class, this::onDeleteVolume)
                .onMessage(VolumeOrder.class, this::onVolumeOrder)
                .onMessage(Describe.class, this::onDescribe)
                .onMessage(GuestRequest.class, this::onGuestRequest)
                .onMessage(HostGuests.News.class, m -> at(() -> hostGuests.hear(m)))
                .onMessage(SaveBase.class, this::onSaveBase)
                .onMessage(SetBalloon.class, this::onSetBalloon)
                .onMessage(DeviceFaulted.class, this::onDeviceFaulted)
                .onMessage(TakeUp.class, this::onTakeUp)
                .onMessage(Step.class, this::onStep)
                .onMessage(TakeIn.class, this::onTakeIn)
                .onMessage(Lookup.class, this::onLookup)
                .onMessage(MachineTold.class, this::onMachineTold)
                .onMessage(VmChanged.class, this::onVmChanged)
                .onMessage(VmEnded.class, this::onVmEnded)
                .onMessage(Revive.class, this::onRevive)
                .onMessage(Ready.class, this::onReady)
                .build();
    }

    private Behavior<Command> at(Runnable work) {
        work.run();
        return this;
    }

    private Behavior<Command> onGuestRequest(GuestRequest m) {
        hostGuests.noteSignal(m);
        return at(() -> guestDesk.answer(m));
    }

    private Behavior<Command> onStartVm(StartVm m) {
        if (vms.containsKey(m.vm())) {
            m.replyTo().tell(VmReply.failed(m.vm(), ErrorCode.CONFLICT, "VM " + m.vm() + " is on this host already"));
        } else if (canStart(m.vm(), m.spec(), m.replyTo())) {
            VmRecord record = VmRecord.of(m.vm(), m.spec(), m.epoch(), VmState.STARTING, "");
            spawn(record, VmActor.start(host, getContext().getSelf(), record, m.replyTo()::tell));
        }
        return this;
    }

    private Behavior<Command> onRunAs(RunAs m) {
        return canStart(m.vm(), m.spec(), m.replyTo())
                ? forward(
                        m.vm(),
                        new VmCommand.RunAs(m.spec(), m.freshDisks(), m.anew(), m.replyTo()::tell),
                        m.replyTo()::tell)
                : this;
    }

    private Behavior<Command> start(Act m) {
        Kept kept = vms.get(m.vm());
        return kept == null || canStart(m.vm(), kept.record().spec(), m.replyTo())
                ? apply(m, new VmEvent.StartRequested())
                : this;
    }

    private Behavior<Command> onRevive(Revive m) {
        Kept kept = vms.get(m.vm());
        return kept != null
                        && canStart(
                                m.vm(),
                                kept.record().spec(),
                                getContext().getSystem().ignoreRef())
                ? forward(m.vm(), new VmCommand.Apply(new VmEvent.StartRequested(true), reply -> {}), reply -> {})
                : this;
    }

    /** Answers why not, if not. */
    private boolean canStart(String vm, ResolvedSpec spec, ActorRef<VmReply> replyTo) {
        if (!ready) {
            replyTo.tell(starting(vm));
            return false;
        }
        String used = volumes.inTheWay(vm, spec.extras().volumes());
        if (!used.isEmpty()) {
            replyTo.tell(VmReply.failed(vm, ErrorCode.CONFLICT, used));
            return false;
        }
        return true;
    }

    private VmReply starting(String vm) {
        return VmReply.failed(vm, ErrorCode.REFUSED, "host " + hostId + " is still starting: try again");
    }

    private Behavior<Command> onDeleteVolume(DeleteVolume m) {
        if (ready) {
            volumes.delete(m.volume(), m.replyTo()::tell);
        } else {
            m.replyTo().tell(starting(""));
        }
        return this;
    }

    private Behavior<Command> onVolumeOrder(VolumeOrder m) {
        if (ready) {
            volumes.take(m);
        } else {
            m.replyTo().tell(new VolumeOrder.Done(starting(""), null, null));
        }
        return this;
    }

    private Behavior<Command> onAct(Act m) {
        return switch (m.verb()) {
            case STOP -> apply(m, new VmEvent.StopRequested());
            case END -> apply(m, new VmEvent.EndRequested());
            case START -> start(m);
            case REMOVE -> apply(m, new VmEvent.RemoveRequested());
            case POWER_BUTTON, SHUT_DOWN -> shutDown(m);
        };
    }

    private Behavior<Command> apply(Act m, VmEvent event) {
        return forward(m.vm(), new VmCommand.Apply(event, m.cause(), m.replyTo()::tell), m.replyTo()::tell);
    }

    /** The VM is marked as stopped first, since its guest may power off before the request returns. */
    private Behavior<Command> shutDown(Act m) {
        Kept kept = vms.get(m.vm());
        if (kept != null && kept.view().in(VmState.OUTGOING, VmState.INCOMING)) {
            String message = "VM " + m.vm() + " has begun to migrate and was not shut down: try again";
            m.replyTo().tell(VmReply.failed(m.vm(), ErrorCode.CONFLICT, message));
            return this;
        }
        boolean runs = running(m.vm()).isPresent();
        if (runs) {
            kept.actor().tell(new VmCommand.StayDown(Objects.requireNonNullElse(m.patienceS(), 0), m.cause()));
        }
        Consumer<VmReply> reply = result -> {
            if (runs && !result.ok()) {
                kept.actor().tell(new VmCommand.ShutDownRefused());
            }
            m.replyTo().tell(result);
        };
        if (m.verb() == Verb.POWER_BUTTON) {
            return askGuest(m.vm(), "cannot be asked to end", Machine::pressPowerButton, reply);
        }
        return replyWhenDone(m.vm(), guests.agents().shutDown(m.vm(), m.patienceS()), reply);
    }

    private Behavior<Command> onSetBalloon(SetBalloon m) {
        return askGuest(
                m.vm(),
                "cannot be asked for memory",
                machine -> machine.tell("balloon", m.targetMib() * BYTES_PER_MIB),
                m.replyTo()::tell);
    }

    private Behavior<Command> askGuest(
            String vm, String otherwise, Function<RemoteMachine, CompletionStage<Void>> what, Consumer<VmReply> reply) {
        Optional<RemoteMachine> machine = running(vm);
        if (machine.isEmpty()) {
            reply.accept(VmReply.failed(vm, ErrorCode.CONFLICT, "VM " + vm + " does not run: it " + otherwise));
            return this;
        }
        return replyWhenDone(vm, what.apply(machine.get()), reply);
    }

    private Behavior<Command> replyWhenDone(String vm, CompletionStage<?> work, Consumer<VmReply> reply) {
        work.whenComplete((done, failure) -> reply.accept(
                failure == null ? VmReply.done(vm) : VmReply.failed(vm, ErrorCode.REFUSED, Causes.text(failure))));
        return this;
    }

    private Behavior<Command> onDeviceFaulted(DeviceFaulted m) {
        getContext()
                .getLog()
                .warn(
                        "VM {}: {}: {}",
                        m.fault().vm(),
                        m.fault().device(),
                        m.fault().message());
        return this;
    }

    /** The machine of a VM that runs here. */
    private Optional<RemoteMachine> running(String vm) {
        Kept kept = vms.get(vm);
        return kept == null || !kept.view().in(VmState.RUNNING) ? Optional.empty() : machines.apply(vm);
    }

    private Behavior<Command> onDescribe(Describe m) {
        boolean one = m.vm() != null && !m.vm().isEmpty();
        NavigableMap<String, Kept> rest =
                one ? vms.subMap(m.vm(), true, m.vm(), true) : vms.tailMap(m.after() == null ? "" : m.after(), false);
        List<VmView> part = rest.values().stream()
                .limit(MOST_DESCRIBED)
                .map(kept -> hostGuests.with(kept.view()))
                .toList();
        m.replyTo().tell(new HostReport(hostId, part, rest.size() > part.size()));
        return this;
    }

    /** Whether its guest runs on this host. */
    static boolean isThere(VmView view) {
        return view.in(VmState.RUNNING, VmState.OUTGOING, VmState.STOPPING);
    }

    private Behavior<Command> onSaveBase(SaveBase m) {
        Kept kept = vms.get(m.vm());
        Optional<RemoteMachine> machine = running(m.vm());
        boolean rests = kept != null && kept.view().in(VmState.STOPPED, VmState.ENDED, VmState.FAILED);
        if (machine.isEmpty() && !(rests && m.when().isEmpty())) {
            String is =
                    kept == null ? "is not on this host" : "is " + kept.view().state();
            m.replyTo().tell(BaseSaver.Saved.failed("VM " + m.vm() + " " + is + ": it cannot be kept now"));
            return this;
        }
        try {
            if (machine.isPresent()) {
                kept.record().spec().requireSavable();
            }

        } catch (ClusterException e) {
            m.replyTo().tell(BaseSaver.Saved.failed(e.getMessage()));
            return this;
        }
        String used = volumes.inTheWay(
                m.vm(),
                kept.record().spec().extras().volumes().stream()
                        .filter(volume -> !volume.readOnly())
                        .toList());
        if (!used.isEmpty()) {
            m.replyTo().tell(BaseSaver.Saved.failed(used));
            return this;
        }
        CompletionStage<BaseSaver.Saved> saved = machine.isEmpty()
                ? bases.saveDisks(kept.record(), m.how())
                : bases.save(
                        kept.record(),
                        machine.get(),
                        Moments.of(m, kept.record().spec(), guests.agents()),
                        m.how());
        saved.whenComplete((done, failure) ->
                m.replyTo().tell(failure == null ? done : BaseSaver.Saved.failed(Causes.text(failure))));
        return this;
    }

    private Behavior<Command> onTakeUp(TakeUp m) {
        List<CompletableFuture<Void>> discarded = new ArrayList<>();
        for (Inventory.Step step : m.steps()) {
            if (step instanceof Inventory.Step.TakeUp up) {
                RemoteMachine machine =
                        up.machine() ? machines.apply(up.record().name()).orElse(null) : null;
                spawn(up.record(), VmActor.resume(host, getContext().getSelf(), up.record(), up.state(), machine));
            } else if (step instanceof Inventory.Step.Discard discard) {
                getContext().getLog().info("VM {} has no right to be on this host: discarded", discard.vm());
                discarded.add(discard(discard.vm()).toCompletableFuture());
            }
        }
        ready = discarded.isEmpty(); // A start may be the next message, when a host has just joined.
        getContext()
                .pipeToSelf(
                        CompletableFuture.allOf(discarded.toArray(CompletableFuture[]::new)),
                        (done, failure) -> new Ready(failure));
        return this;
    }

    private Behavior<Command> onReady(Ready m) {
        if (m.failure() != null) {
            getContext().getLog().warn("not all that has no right to be here could be discarded", m.failure());
        }
        ready = true;
        return this;
    }

    private CompletionStage<Void> discard(String vm) {
        CompletionStage<Void> ended =
                machines.apply(vm).map(RemoteMachine::destroy).orElse(CompletableFuture.completedFuture(null));
        return ended.exceptionally(failure -> null).thenCompose(done -> host.delete(vm));
    }

    private Behavior<Command> onStep(Step m) {
        CompletableFuture<Void> goesOn = bases.goesOn(m.vm()).toCompletableFuture();
        if (m.event() instanceof VmEvent.OutgoingBegun && !goesOn.isDone()) {
            getContext().pipeToSelf(goesOn, (done, failure) -> m); // Whoever keeps it wakes it again.
            return this;
        }
        Kept kept = vms.get(m.vm());
        if (kept != null && m.record() != null) {
            kept.actor().tell(new VmCommand.Reseat(m.record()));
        }
        return forward(m.vm(), new VmCommand.Apply(m.event(), m.reply()), m.reply());
    }

    private Behavior<Command> onTakeIn(TakeIn m) {
        if (!vms.containsKey(m.record().name())) {
            spawn(m.record(), VmActor.resume(host, getContext().getSelf(), m.record(), VmState.INCOMING, m.machine()));
        }
        m.done().run();
        return this;
    }

    private Behavior<Command> onLookup(Lookup m) {
        m.answer().accept(Optional.ofNullable(vms.get(m.vm())).map(Kept::record));
        return this;
    }

    private Behavior<Command> onMachineTold(MachineTold m) {
        Kept kept = vms.get(m.machine().vm());
        if (kept != null && kept.record().epoch() <= m.machine().epoch()) {
            kept.actor()
                    .tell(new VmCommand.MachineTold(
                            m.machine().phase(), m.machine().reason()));
        }
        return this;
    }

    private Behavior<Command> onVmChanged(VmChanged m) {
        Kept before = vms.get(m.view().name());
        if (before == null || !before.view().state().equals(m.view().state())) {
            host.care().changed(m.view());
        }
        vms.computeIfPresent(m.view().name(), (vm, kept) -> new Kept(kept.actor(), m.view(), m.record()));
        hostGuests.follow(m.view(), m.record());
        return this;
    }

    private Behavior<Command> onVmEnded(VmEnded m) {
        vms.remove(m.vm());
        hostGuests.forget(m.vm());
        return this;
    }

    private Behavior<Command> forward(String vm, VmCommand command, Consumer<VmReply> reply) {
        Kept kept = vms.get(vm);
        if (kept == null) {
            reply.accept(
                    ready
                            ? VmReply.failed(vm, ErrorCode.NOT_FOUND, "no VM " + vm + " on host " + hostId)
                            : starting(vm));
        } else {
            kept.actor().tell(command);
        }
        return this;
    }

    private void spawn(VmRecord record, Behavior<VmCommand> behavior) {
        ActorRef<VmCommand> actor = getContext().spawn(behavior, "vm-" + record.name() + "-" + record.epoch());
        getContext().watchWith(actor, new VmEnded(record.name()));
        vms.put(
                record.name(),
                new Kept(
                        actor,
                        new VmView(
                                record.name(),
                                record.state().label(),
                                record.reason(),
                                record.epoch(),
                                0,
                                "",
                                0,
                                "",
                                GuestView.NONE,
                                record.exitCode(),
                                record.stoppedIn() == null,
                                record.restarts(),
                                record.spec().id()),
                        record));
    }
}
