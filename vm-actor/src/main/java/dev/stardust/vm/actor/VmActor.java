package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.machine.MachineStatus;
import dev.stardust.vm.actor.VmCommand.Apply;
import dev.stardust.vm.actor.VmCommand.Booted;
import dev.stardust.vm.actor.VmCommand.Deleted;
import dev.stardust.vm.actor.VmCommand.GracePeriodExpired;
import dev.stardust.vm.actor.VmCommand.GuestChanged;
import dev.stardust.vm.actor.VmCommand.MachineReport;
import dev.stardust.vm.actor.VmCommand.Outcome;
import dev.stardust.vm.actor.VmCommand.ReplaceRecord;
import dev.stardust.vm.actor.VmCommand.RestartDue;
import dev.stardust.vm.actor.VmCommand.RestoreFailed;
import dev.stardust.vm.actor.VmCommand.RunAs;
import dev.stardust.vm.actor.VmCommand.ShutDownRefused;
import dev.stardust.vm.actor.VmCommand.ShutdownIgnored;
import dev.stardust.vm.actor.VmCommand.ShutdownRequested;
import dev.stardust.vm.actor.VmCommand.Uptime;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.SpecChange;
import dev.stardust.vm.guest.GuestStatus;
import dev.stardust.vm.persistence.worker.MemoryOps;
import dev.stardust.vm.worker.RemoteMachine;
import java.time.Duration;
import java.util.Optional;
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
 * The actor for one VM on one host. It applies the transitions of {@link VmLifecycle}, has the {@link VmHost} do the
 * work for each, and reports every new state to {@link HostActor}. When the node shuts down, the actor stops but the VM
 * keeps running.
 */
final class VmActor extends AbstractBehavior<VmCommand> {
    /** How long a guest may take to flush its disks and power off. */
    private static final Duration SHUT_DOWN_LIMIT = Duration.ofSeconds(10);

    private static final Duration RESTART_RETRY = Duration.ofSeconds(1);
    private static final Duration SHUTDOWN_REQUEST_TIMEOUT = Duration.ofMinutes(5);

    private final VmHost host;
    private final RestartTracker restarts;
    private final MachineHandle machine;
    private final RecordWriter writer;
    private final StartSequence starts;
    private final ActorRef<HostActor.Command> parent;
    private VmRecord record;
    private VmState state;
    private long sinceMs = System.currentTimeMillis();

    /** A machine status that arrived before the start completed. A guest can exit that quickly. */
    private MachineReport earlyReport;

    /** Counts the VM's starts, so that late messages from an earlier run can be ignored. */
    private int life;

    /** Whether to remove the VM as soon as its start has finished. */
    private boolean removed;

    /** Whether the current start has had to wait. A stop request then cancels it. */
    private boolean deferred;

    /** The request to apply once the VM has stopped. */
    private RunAs pendingChange;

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
        this.restarts = new RestartTracker(host.care());
        this.parent = parent;
        this.record = record;

        this.state = state;
        this.machine = new MachineHandle(machine);
        this.writer = new RecordWriter(host);
        this.starts = new StartSequence(host, this.machine, writer, record.spec());
    }

    /** Creates the actor of a new VM, which it records and starts. */
    static Behavior<VmCommand> start(
            VmHost host, ActorRef<HostActor.Command> parent, VmRecord record, Consumer<VmReply> reply) {
        return Behaviors.setup(context -> {
            VmActor actor = new VmActor(context, host, parent, record, VmState.STARTING, null);
            actor.waiting = reply;
            actor.publish();
            actor.boot();
            return actor;
        });
    }

    /**
     * Creates the actor of an existing VM: one that a restarted node found, a stopped one, or an incoming migration.
     */
    static Behavior<VmCommand> resume(
            VmHost host, ActorRef<HostActor.Command> parent, VmRecord record, VmState state, RemoteMachine machine) {
        return Behaviors.setup(context -> {
            VmActor actor = new VmActor(context, host, parent, record, state, machine);
            actor.starts.guestRan();
            actor.publish();
            actor.scheduleRestart();
            if (machine != null) {
                context.pipeToSelf(
                        machine.status(), (status, failure) -> new Uptime(failure == null ? status.uptimeMs() : 0));
            }
            return actor;
        });
    }

    @Override
    public Receive<VmCommand> createReceive() {
        return newReceiveBuilder()
                .onMessage(Apply.class, this::onApply)
                .onMessage(RunAs.class, this::onRunAs)
                .onMessage(MachineReport.class, this::onMachineReport)
                .onMessage(ReplaceRecord.class, this::onReplaceRecord)
                .onMessage(Booted.class, this::onBooted)
                .onMessage(VmCommand.Reconfigured.class, this::onReconfigured)
                .onMessage(GracePeriodExpired.class, this::onGracePeriodExpired)
                .onMessage(Outcome.class, m -> m.life() == life ? apply(m.event(), reply -> {}) : this)
                .onMessage(RestoreFailed.class, this::onRestoreFailed)
                .onMessage(VmCommand.NotResized.class, m -> state == VmState.STARTING ? onNotResized(m) : this)
                .onMessage(VmCommand.StartDeferred.class, this::onStartDeferred)
                .onMessage(VmCommand.RetryStart.class, m -> retryStart())
                .onMessage(Deleted.class, this::onDeleted)
                .onMessage(Uptime.class, this::onUptime)
                .onMessage(ShutdownRequested.class, this::onShutdownRequested)
                .onMessage(ShutdownIgnored.class, m -> m.life() == life && state.isActive() ? withdrawStop() : this)
                .onMessage(
                        ShutDownRefused.class,
                        m -> state.isActive() && restarts.shutdownRefused() ? withdrawStop() : this)
                .onMessage(GuestChanged.class, this::onGuestChanged)
                .onMessage(RestartDue.class, this::onRestartDue)
                .build();
    }

    private Behavior<VmCommand> onShutdownRequested(ShutdownRequested m) {
        getContext()
                .scheduleOnce(
                        SHUTDOWN_REQUEST_TIMEOUT.plusSeconds(
                                Math.max(m.patienceS(), record.spec().patienceS())),
                        getContext().getSelf(),
                        new ShutdownIgnored(life));
        return update(restarts.shutdownRequested(record, m.cause()));
    }

    private Behavior<VmCommand> withdrawStop() {
        return record.stoppedIn() == null ? this : update(restarts.keptRunning(record));
    }

    private Behavior<VmCommand> update(VmRecord changed) {
        record = changed;
        publish();
        writer.save(record, () -> {});
        return this;
    }

    private Behavior<VmCommand> onGuestChanged(GuestChanged m) {
        if (m.view().ready()) {
            restarts.guestAnswers();
        }
        return m.view().health().equals(GuestStatus.UNHEALTHY)
                        && state == VmState.RUNNING
                        && restarts.stopsWhenUnhealthy(record)
                ? apply(new VmEvent.CommandEnded("its health check failed", 1), reply -> {})
                : this;
    }

    private void scheduleRestart() {
        if (state.rests()) {
            restarts.delayMs(record).ifPresent(ms -> checkRestartAfter(Duration.ofMillis(ms)));
        }
    }

    private void checkRestartAfter(Duration delay) {
        getContext().scheduleOnce(delay, getContext().getSelf(), new RestartDue(life));
    }

    /** The restart goes through the host actor, which knows whether another VM has taken the volumes by now. */
    private Behavior<VmCommand> onRestartDue(RestartDue m) {
        if (m.life() == life && state.rests() && restarts.delayMs(record).isPresent()) {
            if (host.care().mayStart(record)) {
                parent.tell(new HostActor.AutoRestart(record.name()));
            }
            checkRestartAfter(RESTART_RETRY);
        }
        return this;
    }

    private Behavior<VmCommand> onUptime(Uptime message) {
        if (state.isActive() && life == 0) {
            sinceMs -= message.ms();
            publish();
        }
        return this;
    }

    private Behavior<VmCommand> onApply(Apply message) {
        if (state == VmState.STARTING && message.event() instanceof VmEvent.RemoveRequested) {
            removed = true; // A start can take long. Reply now, since the removal is certain to follow it.
            message.reply().accept(VmReply.done(record.name()));
            return this;
        }
        if (message.event() instanceof VmEvent.StartRequested start
                && start.byItself()
                && (!state.rests() || restarts.delayMs(record).isEmpty())) {
            return this;
        }
        if (message.event() instanceof VmEvent.StartRequested
                && state == VmState.STARTING
                && record.stoppedIn() != null) {
            waiting = waiting.andThen(message.reply()); // The second half of a restart.
            return withdrawStop();
        }
        if (message.event() instanceof VmEvent.StopRequested || message.event() instanceof VmEvent.EndRequested) {
            if (state == VmState.STARTING && (deferred || restarts.startedAutomatically())) {
                // A VM in a crash loop is rarely seen stopped, so accept the stop while it starts.
                message.reply().accept(VmReply.done(record.name()));
                return update(restarts.stopped(record, message.cause()));
            }
            if (VmLifecycle.next(state, message.event()).isPresent()) {
                record = restarts.stopped(record, message.cause());
            }
        }
        boolean staysDown =
                message.event() instanceof VmEvent.StopRequested || message.event() instanceof VmEvent.RemoveRequested;
        if (staysDown && pendingChange != null) {
            pendingChange.refuse("was stopped or removed before the change could be applied");
            pendingChange = null;
        }
        if (message.event() instanceof VmEvent.StopRequested && lostLastSave()) {
            // The request completes a graceful shutdown, whose client has not seen the failure yet.
            VmReply failed = VmReply.failed(record.name(), ErrorCode.INTERNAL, record.reason());
            return apply(message.event(), stopped -> message.reply().accept(failed));
        }
        return apply(message.event(), message.reply());
    }

    private boolean lostLastSave() {
        return state == VmState.FAILED && record.reason().startsWith(MemoryOps.SAVE_FAILED);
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
                || (pendingChange == null
                        && (state == VmState.STOPPING
                                || (state == VmState.STARTING && restarts.startedAutomatically())))) {
            pendingChange = m;
            return state == VmState.RUNNING ? stopForRestart() : this;
        } else {
            m.refuse("cannot be changed while it is " + state.label());
        }
        return this;
    }

    private Behavior<VmCommand> stopForRestart() {
        record = record.withStopCause(StopCause.RECONFIGURATION);
        return apply(pendingChange.stopEvent(record.spec()), reply -> {});
    }

    /** Starts the stopped VM with the requested spec. */
    private Behavior<VmCommand> startAs(RunAs m) {
        record = starts.changeSpec(record, m.spec(), m.freshDisks());
        return apply(new VmEvent.StartRequested(), m.reply());
    }

    private Behavior<VmCommand> onReplaceRecord(ReplaceRecord message) {
        record = message.record()
                .in(message.record().state(), record.reason())
                .withRestartState(record.stoppedIn(), record.restarts())
                .withStopCause(record.stopCause());
        publish();
        return this;
    }

    private Behavior<VmCommand> onReconfigured(VmCommand.Reconfigured m) {
        if (!record.spec().isSameVm(m.spec()) || (m.running() ? state != VmState.RUNNING : !state.rests())) {
            m.reply().accept(VmReply.failed(record.name(), ErrorCode.CONFLICT, "the VM is " + state.label()));
            return this;
        }

        record = record.withSpec(m.spec());
        publish();
        writer.save(record, () -> m.reply().accept(VmReply.done(record.name())));
        return this;
    }

    private Behavior<VmCommand> onMachineReport(MachineReport told) {
        if (state == VmState.STARTING) {
            earlyReport = told;
            return this;
        }
        return switch (told.phase()) {
            case ENDED -> ended(told.reason());
            case FAILED -> failed(told.reason());
            case RUNNING, PAUSED -> updateReason(told.reason());
            case CREATED -> this;
        };
    }

    /** After a panic Linux resets the machine, and the reason appears only in the serial log. */
    private Behavior<VmCommand> ended(String reason) {
        CompletionStage<Optional<String>> problem = host.panic(record.name())
                .exceptionally(failure -> Optional.empty())
                .thenCombine(saveMemory(), (panic, unsaved) -> panic.map(text -> "kernel panic in the guest: " + text
                                + unsaved.map("; "::concat).orElse(""))
                        .or(() -> unsaved));
        return applyLater(problem, new VmEvent.GuestEnded(reason));
    }

    private Behavior<VmCommand> failed(String reason) {
        VmEvent event = new VmEvent.MachineFailed(reason);
        return record.spec().extras().persistentMemory() == null
                ? apply(event, reply -> {})
                : applyLater(
                        saveMemory().thenApply(unsaved -> unsaved.filter(text -> reason.equals(MachineStatus.PANIC))
                                .map(text -> reason + "; " + text)),
                        event);
    }

    /** Makes the last save of the VM's persistent memory, if it has any. Returns the error if that fails. */
    private CompletionStage<Optional<String>> saveMemory() {
        return host.persistentMemories()
                .map(service -> service.finish(record.name()))
                .orElseGet(() -> CompletableFuture.completedStage(Optional.empty()));
    }

    /** Applies the event when the stage completes. If it fails or returns a problem, the VM fails instead. */
    private Behavior<VmCommand> applyLater(CompletionStage<Optional<String>> stage, VmEvent event) {
        int ofLife = life;
        getContext()
                .pipeToSelf(
                        stage.exceptionally(failure -> Optional.of(Causes.text(failure))),
                        (problem, never) -> new Outcome(
                                problem.<VmEvent>map(VmEvent.MachineFailed::new).orElse(event), ofLife));
        return this;
    }

    /** Updates the status of a running machine, which reports what it is waiting for, if anything. */
    private Behavior<VmCommand> updateReason(String told) {
        String reason = told.isEmpty() ? remark() : told;
        if (state.isActive() && !reason.equals(record.reason())) {
            getContext().getLog().info("VM {}: {}", record.name(), reason.isEmpty() ? "no longer waiting" : reason);
            record = record.in(state, reason);
            publish();
        }
        return this;
    }

    private String remark() {
        String remark = host.remark(record.name());
        return remark.isEmpty() ? starts.note() : remark;
    }

    private Behavior<VmCommand> onGracePeriodExpired(GracePeriodExpired message) {
        if (state == VmState.STOPPING && !machine.isDestroyRequested() && message.life() == life) {
            destroyMachine();
        }
        return this;
    }

    private void destroyMachine() {

        CompletionStage<Optional<String>> saved = saveMemory();
        applyLater(machine.destroy(saved).thenCompose(destroyed -> saved), new VmEvent.Stopped());
    }

    private Behavior<VmCommand> onBooted(Booted booted) {
        if (state != VmState.STARTING) {
            var unused = booted.machine().destroy(); // The start was abandoned in the meantime.
            return this;
        }
        machine.attach(booted.machine());
        record = record.withSpec(booted.spec());
        starts.guestRan();
        apply(new VmEvent.Started(), reply -> {});
        return earlyReport == null ? this : onMachineReport(earlyReport);
    }

    private Behavior<VmCommand> apply(VmEvent event, Consumer<VmReply> reply) {
        VmState next = VmLifecycle.next(state, event).orElse(null);
        if (next == null) {
            reply.accept(
                    VmReply.failed(record.name(), ErrorCode.CONFLICT, VmStatusMessages.refusal(record, state, event)));
            return this;
        }
        getContext().getLog().info("VM {}: {} -> {} on {}", record.name(), state, next, event);
        // The uptime continues through a migration attempt that leaves the VM on this host.
        if (next != VmState.OUTGOING && !(event instanceof VmEvent.OutgoingAborted)) {
            sinceMs = System.currentTimeMillis();
        }
        state = next;
        record = record.in(next, VmStatusMessages.reason(record, next, event, this::remark));
        record = next.rests() ? restarts.exited(record) : record;
        if (event instanceof VmEvent.CommandEnded ended) {
            record = record.withExitCode(ended.code());
        } else if (event instanceof VmEvent.GuestEnded ended) {
            restarts.guestEnded(ended.reason());
        } else if (event instanceof VmEvent.StartRequested start) {
            record = restarts.starting(record.withExitCode(null), start.byItself());
            record = starts.newRun(record);
            machine.newRun();
            deferred = false;
            life++;
        }
        publish();
        Behavior<VmCommand> entered = enter(event, reply);
        if (removed && state != VmState.STARTING) {
            removed = false;
            return apply(new VmEvent.RemoveRequested(), ignored -> {});
        }
        if (pendingChange != null && state == VmState.RUNNING) {
            return stopForRestart();
        }
        if (pendingChange != null && lostLastSave() && !pendingChange.replacesRegions()) {
            pendingChange.reply().accept(VmReply.failed(record.name(), ErrorCode.INTERNAL, record.reason()));
            pendingChange = null;
        }
        if (pendingChange != null && state.rests()) {
            RunAs then = pendingChange;
            pendingChange = null;
            return startAs(then);
        }
        if (state.rests() && restarts.reboots(record)) {
            return apply(new VmEvent.StartRequested(true), ignored -> {});
        }
        if (event instanceof VmEvent.Started && record.stoppedIn() != null) {
            return apply(new VmEvent.StopRequested(), ignored -> {});
        }
        scheduleRestart();
        return entered;
    }

    /** Performs the entry actions of the new state. */
    private Behavior<VmCommand> enter(VmEvent event, Consumer<VmReply> reply) {
        switch (state) {
            case STARTING -> {
                waiting = reply;
                boot();
            }
            case STOPPING -> {
                // A stop request for a VM that is already stopping waits together with the earlier ones.
                Consumer<VmReply> before = waiting;
                waiting = before.andThen(reply);
                if (event instanceof VmEvent.CommandEnded || event instanceof VmEvent.EndRequested) {
                    parent.tell(new GuestTracker.ShutDownGuest(
                            record.name(), life, getContext().getSelf()));
                    int patienceS = event instanceof VmEvent.EndRequested
                            ? record.spec().patienceS()
                            : 0;
                    getContext()
                            .scheduleOnce(
                                    SHUT_DOWN_LIMIT.plusSeconds(patienceS),
                                    getContext().getSelf(),
                                    new GracePeriodExpired(life));
                } else if (!machine.isDestroyRequested()) {
                    destroyMachine();
                }
            }
            case RUNNING -> {
                if (event instanceof VmEvent.Started) {
                    answerWaiting(VmReply.done(record.name()));
                }
                writer.save(record, () -> reply.accept(VmReply.done(record.name())));
            }
            case STOPPED -> {
                machine.stopped();
                Consumer<VmReply> asked = takeWaiting();
                VmReply done = VmReply.done(record.name());
                writer.save(record, () -> {
                    asked.accept(done);
                    reply.accept(done);
                });
            }
            case ENDED, FAILED -> {
                machine.release();
                Consumer<VmReply> asked = takeWaiting();
                // For an existing VM, a conflict would make a deployment believe that nothing was changed.
                boolean conflict = life == 0 && event instanceof VmEvent.StartFailed e && e.conflict();
                VmReply failed = VmReply.failed(
                        record.name(), conflict ? ErrorCode.CONFLICT : ErrorCode.INTERNAL, record.reason());
                writer.save(record, () -> asked.accept(failed));
            }
            case OUTGOING, INCOMING -> reply.accept(VmReply.done(record.name()));
            case GONE -> {
                waiting = waiting.andThen(reply); // A stop request may already be waiting.
                CompletionStage<Void> ended = machine.remove();
                getContext()
                        .pipeToSelf(
                                ended.<Void, Void>thenCombine(writer.idle(), (done, saved) -> null)
                                        .thenCompose(done -> host.delete(record.name())),
                                (done, failure) -> new Deleted(failure));
            }
        }
        return this;
    }

    private Behavior<VmCommand> onDeleted(Deleted deleted) {
        if (deleted.failure() != null) {
            getContext()
                    .getLog()
                    .warn("VM {} was removed, but its files cannot be deleted", record.name(), deleted.failure());
        }
        answerWaiting(VmReply.done(record.name()));
        return Behaviors.stopped();
    }

    private void boot() {
        int now = life;
        earlyReport = null;
        getContext()
                .pipeToSelf(
                        starts.start(record),
                        (booted, failure) -> failure == null ? booted : VmCommand.notBooted(failure, now));
    }

    private Behavior<VmCommand> onStartDeferred(VmCommand.StartDeferred m) {
        deferred = true;
        record = record.in(state, m.why());
        publish();
        getContext().scheduleOnce(RESTART_RETRY, getContext().getSelf(), new VmCommand.RetryStart());
        return this;
    }

    private Behavior<VmCommand> retryStart() {
        if (removed || record.stoppedIn() != null) {
            return apply(new VmEvent.StartFailed("stopped while " + record.reason()), reply -> {});
        }
        boot();
        return this;
    }

    /** The record and the reply name the disks as they are, so that the VM can start without the resize. */
    private Behavior<VmCommand> onNotResized(VmCommand.NotResized m) {
        ResolvedSpec actual = starts.afterFailedResize(record, m.failure());
        record = record.withSpec(actual);
        Consumer<VmReply> asked = takeWaiting();
        waiting = reply -> asked.accept(reply.withDisksOf(actual));
        return apply(new VmEvent.StartFailed(m.failure().getMessage()), reply -> {});
    }

    /** Boots the VM from its disks, if it has a kernel, after its saved memory could not be restored. */
    private Behavior<VmCommand> onRestoreFailed(RestoreFailed m) {
        if (m.life() != life || state != VmState.STARTING) {
            return this;
        }
        ResolvedSpec spec = record.spec();
        if (removed || (spec.linux() == null && spec.boot().kernel() == null)) {
            return apply(new VmEvent.StartFailed(m.why()), reply -> {});
        }
        getContext()
                .getLog()
                .warn(
                        "cannot restore the saved memory of VM {}, so it boots from its disks: {}",
                        record.name(),
                        m.why());
        record = starts.fallBackToBoot(record, m.why());
        boot();
        return this;
    }

    private void answerWaiting(VmReply reply) {
        takeWaiting().accept(reply);
    }

    /** Takes the callers that wait now. Callers that arrive during a save may be waiting for something else. */
    private Consumer<VmReply> takeWaiting() {
        Consumer<VmReply> asked = waiting;
        waiting = ignored -> {};
        return asked;
    }

    private void publish() {
        String hypervisor = machine.current() == null ? "" : host.hypervisor(record.spec());
        parent.tell(
                new HostActor.VmChanged(restarts.view(record, state, sinceMs, machine.current(), hypervisor), record));
    }
}
