package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.VmCommand.Apply;
import dev.stardust.vm.actor.VmCommand.Booted;
import dev.stardust.vm.actor.VmCommand.Deleted;
import dev.stardust.vm.actor.VmCommand.GuestIs;
import dev.stardust.vm.actor.VmCommand.Happened;
import dev.stardust.vm.actor.VmCommand.MachineTold;
import dev.stardust.vm.actor.VmCommand.NotShutDown;
import dev.stardust.vm.actor.VmCommand.Reseat;
import dev.stardust.vm.actor.VmCommand.Revive;
import dev.stardust.vm.actor.VmCommand.RunAs;
import dev.stardust.vm.actor.VmCommand.RunsFor;
import dev.stardust.vm.actor.VmCommand.ShutDownLasts;
import dev.stardust.vm.actor.VmCommand.ShutDownRefused;
import dev.stardust.vm.actor.VmCommand.StayDown;
import dev.stardust.vm.actor.VmCommand.Unrestored;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SpecChange;
import dev.stardust.vm.worker.RemoteMachine;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;

/**
 * One VM on one host: a thin shell around {@link VmLifecycle}. It lets the host do what a transition needs and tells
 * {@link HostActor} each new state. Machines outlive it: it ends without a word to them when its node ends.
 */
final class VmActor extends AbstractBehavior<VmCommand> {
    /** What a guest may take to write its disks and to end. */
    private static final Duration SHUT_DOWN_LIMIT = Duration.ofSeconds(10);

    private static final Duration ASK_AGAIN = Duration.ofSeconds(1);
    private static final Duration HEEDED_WITHIN = Duration.ofMinutes(5);

    private final VmHost host;
    private final VmRevival revival;
    private final ActorRef<HostActor.Command> parent;
    private VmRecord record;
    private ResolvedSpec previous; // The spec before the last change.
    private VmState state;
    private long sinceMs = System.currentTimeMillis();
    private RemoteMachine machine;

    /** The end of the machine, once it is asked for. */
    private CompletionStage<Void> ending;

    /** What was told of a machine whose start is not answered yet: a guest may be over before that. */
    private MachineTold toldEarly;

    /** Ends when all that was to be written down is. */
    private CompletionStage<Void> written = CompletableFuture.completedFuture(null);

    /** Ends when a machine before is gone, and all else that is in the way of a start. */
    private CompletionStage<Void> released = CompletableFuture.completedFuture(null);

    /** Counts its starts. */
    private int life;

    /** Whether its disks may have been written to: saved memory fits them no more. */
    private boolean ran;

    /** Whether its volumes are to begin with what its spec says. */
    private boolean refills;

    /** Whether it is not to be spared its boot. */
    private boolean boots;

    /** What its user should know of how it was started. */
    private String note = "";

    /** Whether it is to go as soon as it is no longer being started. */
    private boolean removed;

    /** What it runs as next, once it is at rest. */
    private RunAs afterwards;

    private Consumer<VmReply> waiting = reply -> {};

    private VmActor(
            ActorContext<VmCommand> context,
            VmHost host,
            ActorRef<HostActor.Command> parent,
            VmRecord record,
            VmState state,
            RemoteMachine machine) {
        super(context);
        this.host = host;
        this.revival = new VmRevival(host.care());
        this.parent = parent;
        this.record = record;
        this.previous = record.spec();
        this.state = state;
        this.machine = machine;
    }

    /** A new VM: saved, booted, run. */
    static Behavior<VmCommand> start(
            VmHost host, ActorRef<HostActor.Command> parent, VmRecord record, Consumer<VmReply> reply) {
        return Behaviors.setup(context -> {
            VmActor actor = new VmActor(context, host, parent, record, VmState.STARTING, null);
            actor.waiting = reply;
            actor.tell();
            actor.boot();
            return actor;
        });
    }

    /** A VM that is here already: found by a restarted node, at rest, or coming in. */
    static Behavior<VmCommand> resume(
            VmHost host, ActorRef<HostActor.Command> parent, VmRecord record, VmState state, RemoteMachine machine) {
        return Behaviors.setup(context -> {
            VmActor actor = new VmActor(context, host, parent, record, state, machine);
            actor.ran = true;
            actor.tell();
            actor.expectRevival();
            if (machine != null) {
                context.pipeToSelf(
                        machine.status(), (status, failure) -> new RunsFor(failure == null ? status.uptimeMs() : 0));
            }
            return actor;
        });
    }

    @Override
    public Receive<VmCommand> createReceive() {
        return newReceiveBuilder()
                .onMessage(Apply.class, this::onApply)
                .onMessage(RunAs.class, this::onRunAs)
                .onMessage(MachineTold.class, this::onMachineTold)
                .onMessage(Reseat.class, this::onReseat)
                .onMessage(Booted.class, this::onBooted)
                .onMessage(ShutDownLasts.class, this::onShutDownLasts)
                .onMessage(Happened.class, m -> m.life() == life ? apply(m.event(), reply -> {}) : this)
                .onMessage(Unrestored.class, this::onUnrestored)
                .onMessage(VmCommand.NotResized.class, m -> state == VmState.STARTING ? onNotResized(m) : this)
                .onMessage(Deleted.class, this::onDeleted)
                .onMessage(RunsFor.class, this::onRunsFor)
                .onMessage(StayDown.class, this::onStayDown)
                .onMessage(NotShutDown.class, m -> m.life() == life && state.works() ? stayUp() : this)
                .onMessage(ShutDownRefused.class, m -> state.works() && revival.shutdownRefused() ? stayUp() : this)
                .onMessage(GuestIs.class, this::onGuestIs)
                .onMessage(Revive.class, this::onRevive)
                .build();
    }

    private Behavior<VmCommand> onStayDown(StayDown m) {
        getContext()
                .scheduleOnce(
                        HEEDED_WITHIN.plusSeconds(
                                Math.max(m.patienceS(), record.spec().patienceS())),
                        getContext().getSelf(),
                        new NotShutDown(life));
        return update(revival.shutdownRequested(record, m.cause()));
    }

    private Behavior<VmCommand> stayUp() {
        return record.stoppedIn() == null ? this : update(revival.keptRunning(record));
    }

    private Behavior<VmCommand> update(VmRecord changed) {
        record = changed;
        tell();
        saveThen(() -> {});
        return this;
    }

    private Behavior<VmCommand> onGuestIs(GuestIs m) {
        if (m.view().ready()) {
            revival.guestAnswers();
        }
        return m.view().health().equals(GuestCare.UNHEALTHY) && state == VmState.RUNNING && revival.mindsHealth(record)
                ? apply(new VmEvent.CommandEnded("its health check failed", 1), reply -> {})
                : this;
    }

    private void expectRevival() {
        if (state.rests()) {
            revival.delayMs(record).ifPresent(ms -> reviveAfter(Duration.ofMillis(ms)));
        }
    }

    private void reviveAfter(Duration delay) {
        getContext().scheduleOnce(delay, getContext().getSelf(), new Revive(life));
    }

    /** By way of its host, which knows whether another VM has its volumes by now. */
    private Behavior<VmCommand> onRevive(Revive m) {
        if (m.life() == life && state.rests() && revival.delayMs(record).isPresent()) {
            if (host.care().mayStart(record)) {
                parent.tell(new HostActor.Revive(record.name()));
            }
            reviveAfter(ASK_AGAIN);
        }
        return this;
    }

    private Behavior<VmCommand> onRunsFor(RunsFor message) {
        if (state.works() && life == 0) {
            sinceMs -= message.ms();
            tell();
        }
        return this;
    }

    private Behavior<VmCommand> onApply(Apply message) {
        if (state == VmState.STARTING && message.event() instanceof VmEvent.RemoveRequested) {
            removed = true; // Its start may take long; it is gone for sure once that is over.
            message.reply().accept(VmReply.done(record.name()));
            return this;
        }
        if (message.event() instanceof VmEvent.StartRequested start
                && start.byItself()
                && (!state.rests() || revival.delayMs(record).isEmpty())) {
            return this;
        }
        if (message.event() instanceof VmEvent.StartRequested
                && state == VmState.STARTING
                && record.stoppedIn() != null) {
            waiting = waiting.andThen(message.reply()); // The second half of a restart.
            return stayUp();
        }
        if (message.event() instanceof VmEvent.StopRequested || message.event() instanceof VmEvent.EndRequested) {
            if (state == VmState.STARTING && revival.wasRevived()) {
                // One that fails again and again is hard to meet at rest.
                message.reply().accept(VmReply.done(record.name()));
                return update(revival.stopped(record, message.cause()));
            }
            if (VmLifecycle.next(state, message.event()).isPresent()) {
                record = revival.stopped(record, message.cause());
            }
        }
        boolean staysDown =
                message.event() instanceof VmEvent.StopRequested || message.event() instanceof VmEvent.RemoveRequested;
        if (staysDown && afterwards != null) {
            afterwards.refuse("was ended meanwhile");
            afterwards = null;
        }
        return apply(message.event(), message.reply());
    }

    private Behavior<VmCommand> onRunAs(RunAs m) {
        boolean same = !m.freshDisks() && !m.anew() && SpecChange.isMade(record.spec(), m.spec());
        if (state.rests()) {
            return startAs(m);
        }
        if (same && (state == VmState.RUNNING || state == VmState.OUTGOING)) {
            m.reply().accept(VmReply.done(record.name()));
        } else if (same && state == VmState.STARTING) {
            waiting = waiting.andThen(m.reply());
        } else if (state == VmState.RUNNING
                || (afterwards == null
                        && (state == VmState.STOPPING || (state == VmState.STARTING && revival.wasRevived())))) {
            afterwards = m;
            return state == VmState.RUNNING ? endForRestart() : this;
        } else {
            m.refuse("is " + state.label() + ": it cannot be changed now");
        }
        return this;
    }

    private Behavior<VmCommand> endForRestart() {
        record = record.because(StopCause.RECONFIGURATION);
        return apply(afterwards.ending(record.spec()), reply -> {});
    }

    /** It is at rest. */
    private Behavior<VmCommand> startAs(RunAs m) {
        ResolvedSpec made = host.networked(record.spec());
        ResolvedSpec wanted = SpecChange.keepingAddresses(made, m.spec());
        boolean networks = !made.networks().equals(wanted.networks());
        // What was written on another image fits no more: whoever asked for that asked for fresh disks once.
        boolean disks = m.freshDisks() || SpecChange.hasOtherImages(record.spec(), wanted);
        if (networks || disks) {
            String name = record.name();
            released = released.thenCompose(done -> host.unmake(name, networks, disks));
        }
        ran &= !disks;
        refills = m.freshDisks();
        previous = record.spec();
        record = record.madeOf(disks ? wanted : wanted.onDisksOf(record.spec()));
        return apply(new VmEvent.StartRequested(), m.reply());
    }

    private Behavior<VmCommand> onReseat(Reseat message) {
        record = message.record()
                .in(message.record().state(), record.reason())
                .wanted(record.stoppedIn(), record.restarts())
                .because(record.stopCause());
        tell();
        return this;
    }

    private Behavior<VmCommand> onMachineTold(MachineTold told) {
        if (state == VmState.STARTING) {
            toldEarly = told;
            return this;
        }
        return switch (told.phase()) {
            case ENDED -> ended(told.reason());
            case FAILED -> apply(new VmEvent.MachineFailed(told.reason()), reply -> {});
            case RUNNING, PAUSED -> goesOn(told.reason());
            case CREATED -> this;
        };
    }

    /** A Linux that panics resets its machine, and tells why only in its log. */
    private Behavior<VmCommand> ended(String reason) {
        int ofLife = life;
        getContext()
                .pipeToSelf(
                        host.panic(record.name()),
                        (panic, failure) -> new Happened(
                                panic == null || panic.isEmpty()
                                        ? new VmEvent.GuestEnded(reason)
                                        : new VmEvent.MachineFailed("its kernel panicked: " + panic.get()),
                                ofLife));
        return this;
    }

    /** A machine that goes on tells what it waits for, if it does. */
    private Behavior<VmCommand> goesOn(String told) {
        String reason = told.isEmpty() ? remark() : told;
        if (state.works() && !reason.equals(record.reason())) {
            getContext().getLog().info("VM {}: {}", record.name(), reason.isEmpty() ? "waits no more" : reason);
            record = record.in(state, reason);
            tell();
        }
        return this;
    }

    private String remark() {
        String remark = host.remark(record.name());
        return remark.isEmpty() ? note : remark;
    }

    private Behavior<VmCommand> onShutDownLasts(ShutDownLasts message) {
        if (state == VmState.STOPPING && ending == null && message.life() == life) {
            endMachine();
        }
        return this;
    }

    private void endMachine() {
        ending = machine.destroy();
        int now = life;
        getContext().pipeToSelf(ending, (done, failure) -> new Happened(VmWords.ended(failure), now));
    }

    private Behavior<VmCommand> onBooted(Booted booted) {
        if (state != VmState.STARTING) {
            var unused = booted.machine().destroy(); // It was given up meanwhile.
            return this;
        }
        machine = booted.machine();
        record = record.madeOf(booted.spec());
        ran = true;
        apply(new VmEvent.Started(), reply -> {});
        return toldEarly == null ? this : onMachineTold(toldEarly);
    }

    private Behavior<VmCommand> apply(VmEvent event, Consumer<VmReply> reply) {
        VmState next = VmLifecycle.next(state, event).orElse(null);
        if (next == null) {
            reply.accept(VmReply.failed(record.name(), ErrorCode.CONFLICT, VmWords.refusal(record, state, event)));
            return this;
        }
        getContext().getLog().info("VM {}: {} -> {} by {}", record.name(), state, next, event);
        // A guest runs on through a migration that leaves it here.
        if (next != VmState.OUTGOING && !(event instanceof VmEvent.OutgoingAborted)) {
            sinceMs = System.currentTimeMillis();
        }
        state = next;
        record = record.in(next, VmWords.reason(record, next, event, this::remark));
        record = next.rests() ? revival.ends(record) : record;
        if (event instanceof VmEvent.CommandEnded ended) {
            record = record.withExitCode(ended.code());
        } else if (event instanceof VmEvent.GuestEnded ended) {
            revival.guestEnded(ended.reason());
        } else if (event instanceof VmEvent.StartRequested start) {
            record = revival.begins(record.withExitCode(null), start.byItself());
            if (ran) {
                record = record.madeOf(record.spec().booting());
            }
            note = "";
            boots = false;
            ending = null;
            life++;
        }
        tell();
        Behavior<VmCommand> entered = enter(event, reply);
        if (removed && state != VmState.STARTING) {
            removed = false;
            return apply(new VmEvent.RemoveRequested(), ignored -> {});
        }
        if (afterwards != null && state == VmState.RUNNING) {
            return endForRestart();
        }
        if (afterwards != null && state.rests()) {
            RunAs then = afterwards;
            afterwards = null;
            return startAs(then);
        }
        if (state.rests() && revival.reboots(record)) {
            return apply(new VmEvent.StartRequested(true), ignored -> {});
        }
        if (event instanceof VmEvent.Started && record.stoppedIn() != null) {
            return apply(new VmEvent.StopRequested(), ignored -> {});
        }
        expectRevival();
        return entered;
    }

    /** Does what the new state asks for. */
    private Behavior<VmCommand> enter(VmEvent event, Consumer<VmReply> reply) {
        switch (state) {
            case STARTING -> {
                waiting = reply;
                boot();
            }
            case STOPPING -> {
                // Who asks for the end of a VM whose command has just ended waits for that with others.
                Consumer<VmReply> before = waiting;
                waiting = before.andThen(reply);
                if (event instanceof VmEvent.CommandEnded || event instanceof VmEvent.EndRequested) {
                    parent.tell(new HostGuests.ShutDownGuest(
                            record.name(), life, getContext().getSelf()));
                    int patienceS = event instanceof VmEvent.EndRequested
                            ? record.spec().patienceS()
                            : 0;
                    getContext()
                            .scheduleOnce(
                                    SHUT_DOWN_LIMIT.plusSeconds(patienceS),
                                    getContext().getSelf(),
                                    new ShutDownLasts(life));
                } else if (ending == null) {
                    endMachine();
                }
            }
            case RUNNING -> {
                if (event instanceof VmEvent.Started) {
                    answerWaiting(VmReply.done(record.name()));
                }
                saveThen(() -> reply.accept(VmReply.done(record.name())));
            }
            case STOPPED -> {
                if (ending == null) {
                    letGoOfMachine();
                } else {
                    released = ending.exceptionally(failure -> null);
                }
                machine = null;
                Consumer<VmReply> asked = takeWaiting();
                VmReply done = VmReply.done(record.name());
                saveThen(() -> {
                    asked.accept(done);
                    reply.accept(done);
                });
            }
            case ENDED, FAILED -> {
                letGoOfMachine();
                Consumer<VmReply> asked = takeWaiting();
                // Of a VM that was here before, a conflict would tell a deployment that nothing was changed.
                boolean conflict = life == 0 && event instanceof VmEvent.StartFailed e && e.conflict();
                VmReply failed = VmReply.failed(
                        record.name(), conflict ? ErrorCode.CONFLICT : ErrorCode.INTERNAL, record.reason());
                saveThen(() -> asked.accept(failed));
            }
            case OUTGOING, INCOMING -> reply.accept(VmReply.done(record.name()));
            case GONE -> {
                waiting = waiting.andThen(reply); // Somebody may wait for its end already.
                RemoteMachine gone = machine;
                machine = null;
                CompletionStage<Void> ended = gone == null
                        ? released.exceptionally(failure -> null)
                        : (ending == null ? gone.destroy() : ending).exceptionally(failure -> null);
                getContext()
                        .pipeToSelf(
                                ended.<Void, Void>thenCombine(
                                                written.exceptionally(failure -> null), (done, saved) -> null)
                                        .thenCompose(done -> host.delete(record.name())),
                                (done, failure) -> new Deleted(failure));
            }
        }
        return this;
    }

    private Behavior<VmCommand> onDeleted(Deleted deleted) {
        if (deleted.failure() != null) {
            getContext().getLog().warn("VM {} is gone, but not its files", record.name(), deleted.failure());
        }
        answerWaiting(VmReply.done(record.name()));
        return Behaviors.stopped();
    }

    private void boot() {
        VmRecord wanted = record;
        int now = life;
        toldEarly = null;
        CompletionStage<Void> free = released;
        released = CompletableFuture.completedFuture(null);
        // Written down only once what it was before is gone: a node that dies in between finds the two together.
        CompletionStage<VmRecord> begun = written.exceptionally(failure -> null)
                .thenCompose(done -> free)
                .thenCompose(done -> host.begin(wanted, !ran && !boots));
        boolean anew = refills;
        refills = false;
        written = begun.thenCompose(host::save)
                .thenCompose(done -> anew ? host.refill(wanted.spec()) : CompletableFuture.completedFuture(null));
        getContext()
                .pipeToSelf(
                        written.thenCombine(begun, (saved, made) -> made).thenCompose(made -> host.boot(made)
                                .thenApply(machine -> new Booted(machine, made.spec()))),
                        (made, failure) -> failure == null ? made : VmCommand.notBooted(failure, now));
    }

    /** The record and the reply name the disks as they are, so that the VM can start without the resize. */
    private Behavior<VmCommand> onNotResized(VmCommand.NotResized m) {
        ResolvedSpec actual = m.failure().actual(record.spec(), previous);
        record = record.madeOf(actual);
        Consumer<VmReply> asked = takeWaiting();
        waiting = reply -> asked.accept(reply.withDisksOf(actual));
        return apply(new VmEvent.StartFailed(m.failure().getMessage()), reply -> {});
    }

    /** What cannot go on where it was saved starts anew, if it can. */
    private Behavior<VmCommand> onUnrestored(Unrestored m) {
        if (m.life() != life || state != VmState.STARTING) {
            return this;
        }
        ResolvedSpec spec = record.spec();
        if (removed || (spec.linux() == null && spec.boot().kernel() == null)) {
            return apply(new VmEvent.StartFailed(m.why()), reply -> {});
        }
        getContext().getLog().warn("VM {} is started from its disks: {}", record.name(), m.why());
        if (spec.base() == null) {
            released = host.unmake(record.name(), false, true);
        } else {
            note = "it was started from its disks, without the memory that was saved: " + m.why();
        }
        record = record.madeOf(spec.booting());
        boots = true;
        boot();
        return this;
    }

    /** The worker frees what an ended machine held; its disks' files stay. */
    private void letGoOfMachine() {
        if (machine != null) {
            RemoteMachine ended = machine;
            machine = null;
            released = ended.destroy().exceptionally(failure -> {
                getContext().getSystem().log().debug("machine of {} let go", ended.name(), failure);
                return null;
            });
        }
    }

    /** States are written down one after the other, so that the last one stays. */
    private CompletionStage<Void> save() {
        VmRecord now = record;
        written = written.exceptionally(failure -> null).thenCompose(done -> host.save(now));
        return written;
    }

    private void saveThen(Runnable then) {
        save().whenComplete((saved, failure) -> {
            if (failure != null) {
                getContext().getSystem().log().warn("cannot write down the state of a VM", failure);
            }
            then.run();
        });
    }

    private void answerWaiting(VmReply reply) {
        takeWaiting().accept(reply);
    }

    /** Who waits now; whoever waits by the time a save is done may have asked for something else. */
    private Consumer<VmReply> takeWaiting() {
        Consumer<VmReply> asked = waiting;
        waiting = ignored -> {};
        return asked;
    }

    private void tell() {
        String hypervisor = machine == null ? "" : host.hypervisor(record.spec());
        parent.tell(new HostActor.VmChanged(revival.view(record, state, sinceMs, machine, hypervisor), record));
    }
}
