package dev.stardust.vm.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.actor.VmCommand.Apply;
import dev.stardust.vm.actor.VmCommand.Booted;
import dev.stardust.vm.actor.VmCommand.Deleted;
import dev.stardust.vm.actor.VmCommand.GracePeriodExpired;
import dev.stardust.vm.actor.VmCommand.MachineReport;
import dev.stardust.vm.actor.VmCommand.Outcome;
import dev.stardust.vm.actor.VmCommand.ReplaceRecord;
import dev.stardust.vm.actor.VmCommand.RestartDue;
import dev.stardust.vm.actor.VmCommand.RestoreFailed;
import dev.stardust.vm.actor.VmCommand.RunAs;
import dev.stardust.vm.actor.VmCommand.Uptime;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.worker.RemoteMachine;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/**
 * The state of one VM. It applies the transitions of {@link VmLifecycle}, has the {@link VmHost} do the work for each,
 * and reports every new state to {@link HostActor}. Confined to the thread of its {@link VmActor}.
 */
final class VmTransitions {
    /** How long a guest may take to flush its disks and power off. */
    private static final Duration SHUT_DOWN_LIMIT = Duration.ofSeconds(10);

    static final Duration RESTART_RETRY = Duration.ofSeconds(1);

    private final ActorContext<VmCommand> context;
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

    VmTransitions(
            ActorContext<VmCommand> context,
            VmHost host,
            ActorRef<HostActor.Command> parent,
            VmRecord record,
            VmState state,
            RemoteMachine machine) {
        this.context = context;
        this.host = host;
        this.restarts = new RestartTracker(host.care());
        this.parent = parent;
        this.record = record;

        this.state = state;
        this.machine = new MachineHandle(machine);
        this.writer = new RecordWriter(host);
        this.starts = new StartSequence(host, this.machine, writer, record.spec());
    }

    VmRecord record() {
        return record;
    }

    VmState state() {
        return state;
    }

    int life() {
        return life;
    }

    RestartTracker restarts() {
        return restarts;
    }

    void startNew(Consumer<VmReply> reply) {
        waiting = reply;
        publish();
        String name = record.name();
        machine.afterRelease(() -> host.clearNamesake(name));
        boot();
    }

    void adopt() {
        starts.guestRan();
        publish();
        scheduleRestart();
    }

    void postpone(MachineReport report) {
        earlyReport = report;
    }

    void onWoke(VmCommand.Woke m) {
        if (state == VmState.SLEEPING) {
            machine.attach(m.machine());
        } else {
            var unused = m.machine().destroy();
        }
        apply(new VmEvent.Resumed(), m.reply());
    }

    void withdrawStop() {
        if (record.stoppedIn() != null) {
            update(restarts.keptRunning(record));
        }
    }

    void update(VmRecord changed) {
        record = changed;
        publish();
        writer.save(record, () -> {});
    }

    private void scheduleRestart() {
        if (state.rests()) {
            restarts.delayMs(record).ifPresent(ms -> checkRestartAfter(Duration.ofMillis(ms)));
        }
    }

    void checkRestartAfter(Duration delay) {
        context.scheduleOnce(delay, context.getSelf(), new RestartDue(life));
    }

    void onUptime(Uptime message) {
        if (state.isActive() && life == 0) {
            sinceMs -= message.ms();
            publish();
        }
    }

    void onApply(Apply message) {
        if (state == VmState.STARTING && message.event() instanceof VmEvent.RemoveRequested) {
            removed = true; // A start can take long. Reply now, since the removal is certain to follow it.
            message.reply().accept(VmReply.done(record.name()));
            return;
        }
        if (message.event() instanceof VmEvent.StartRequested start
                && start.byItself()
                && (!state.rests() || restarts.delayMs(record).isEmpty())) {
            return;
        }
        if (message.event() instanceof VmEvent.StartRequested
                && state == VmState.STARTING
                && record.stoppedIn() != null) {
            waiting = waiting.andThen(message.reply()); // The second half of a restart.
            withdrawStop();
            return;
        }
        if (message.event() instanceof VmEvent.StopRequested || message.event() instanceof VmEvent.EndRequested) {
            if (state == VmState.STARTING && (deferred || restarts.startedAutomatically())) {
                // A VM in a crash loop is rarely seen stopped, so accept the stop while it starts.
                message.reply().accept(VmReply.done(record.name()));
                update(restarts.stopped(record, message.cause()));
                return;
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
            apply(message.event(), stopped -> message.reply().accept(failed));
            return;
        }
        apply(message.event(), message.reply());
    }

    private boolean lostLastSave() {
        return state == VmState.FAILED && record.reasonCode() == ReasonCode.SAVE_FAILED;
    }

    void onRunAs(RunAs m) {
        boolean same = m.isMet(record.spec());
        if (state.rests()) {
            startAs(m);
            return;
        }
        if (same && (state == VmState.RUNNING || state == VmState.OUTGOING || state.isSuspended())) {
            m.reply().accept(VmReply.done(record.name()));
        } else if (same && state == VmState.STARTING) {
            waiting = waiting.andThen(m.reply());
        } else if (state == VmState.RUNNING
                || state.isSuspended()
                || (pendingChange == null
                        && (state == VmState.STOPPING
                                || (state == VmState.STARTING && restarts.startedAutomatically())))) {
            pendingChange = m;
            if (state == VmState.RUNNING || state.isSuspended()) {
                stopForRestart();
            }
        } else {
            m.refuse("cannot be changed while it is " + state.label());
        }
    }

    private void stopForRestart() {
        record = record.withStopCause(StopCause.RECONFIGURATION);
        apply(pendingChange.stopEvent(record.spec()), reply -> {});
    }

    /** Starts the stopped VM with the requested spec. */
    private void startAs(RunAs m) {
        record = starts.changeSpec(record, m.spec(), m.freshDisks());
        apply(new VmEvent.StartRequested(), m.reply());
    }

    void onReplaceRecord(ReplaceRecord message) {
        record = message.record()
                .in(message.record().state(), record.reason(), record.reasonCode())
                .withRestartState(record.stoppedIn(), record.restarts())
                .withStopCause(record.stopCause());
        publish();
    }

    void onReconfigured(VmCommand.Reconfigured m) {
        if (!record.spec().isSameVm(m.spec()) || (m.running() ? state != VmState.RUNNING : !state.rests())) {
            m.reply().accept(VmReply.failed(record.name(), ErrorCode.CONFLICT, "the VM is " + state.label()));
            return;
        }

        record = record.withSpec(m.spec());
        publish();
        writer.save(record, () -> m.reply().accept(VmReply.done(record.name())));
    }

    /** Applies the event when the stage completes. If the stage fails, the VM fails instead. */
    void applyLater(CompletionStage<VmEvent> stage) {
        int ofLife = life;
        context.pipeToSelf(
                stage,
                (event, failure) ->
                        new Outcome(failure == null ? event : new VmEvent.MachineFailed(Causes.text(failure)), ofLife));
    }

    /** Returns the event, or a failure if the last save of the persistent memory has a problem. */
    static VmEvent ifSaved(VmEvent event, Optional<String> problem) {
        return problem.isEmpty() ? event : new VmEvent.MachineFailed(problem.get(), ReasonCode.SAVE_FAILED);
    }

    /** Updates the status of a running machine, which reports what it is waiting for, if anything. */
    void updateReason(String told) {
        String reason = told.isEmpty() ? remark() : told;
        if (state.isActive() && !reason.equals(record.reason())) {
            context.getLog().info("VM {}: {}", record.name(), reason.isEmpty() ? "no longer waiting" : reason);
            record = record.in(state, reason);
            publish();
        }
    }

    private String remark() {
        String remark = host.remark(record.name());
        return remark.isEmpty() ? starts.note() : remark;
    }

    void onGracePeriodExpired(GracePeriodExpired message) {
        if (state == VmState.STOPPING && !machine.isDestroyRequested() && message.life() == life) {
            destroyMachine();
        }
    }

    private void destroyMachine() {
        CompletionStage<Optional<String>> saved = host.saveMemory(record.name());
        applyLater(machine.destroy(saved)
                .thenCompose(destroyed -> saved)
                .thenApply(problem -> ifSaved(new VmEvent.Stopped(), problem)));
    }

    /** Returns the report of the new machine that arrived during the start, if any. */
    Optional<MachineReport> onBooted(Booted booted) {
        if (state != VmState.STARTING) {
            var unused = booted.machine().destroy(); // The start was abandoned in the meantime.
            return Optional.empty();
        }
        machine.attach(booted.machine());
        record = record.withSpec(booted.spec());
        starts.guestRan();
        apply(new VmEvent.Started(), reply -> {});
        return Optional.ofNullable(earlyReport);
    }

    void apply(VmEvent event, Consumer<VmReply> reply) {
        VmState next = VmLifecycle.next(state, event).orElse(null);
        if (next == null) {
            reply.accept(
                    VmReply.failed(record.name(), ErrorCode.CONFLICT, VmStatusMessages.refusal(record, state, event)));
            return;
        }
        context.getLog().info("VM {}: {} -> {} on {}", record.name(), state, next, event);
        // The uptime continues through a migration attempt that leaves the VM on this host.
        if (next != VmState.OUTGOING && !(event instanceof VmEvent.OutgoingAborted)) {
            sinceMs = System.currentTimeMillis();
        }
        boolean wasSleeping = state == VmState.SLEEPING;
        state = next;
        record = VmStatusMessages.entering(record, next, event, this::remark);
        record = next.rests() ? restarts.exited(record) : record;
        if (event instanceof VmEvent.CommandEnded ended) {
            record = record.withExitCode(ended.code());
        } else if (event instanceof VmEvent.GuestEnded ended) {
            restarts.guestEnded(ended.reasonCode());
        } else if (event instanceof VmEvent.StartRequested start) {
            record = restarts.starting(record.withExitCode(null), start.byItself());
            record = starts.newRun(record);
            machine.newRun();
            deferred = false;
            life++;
        }
        publish();
        enter(event, wasSleeping, reply);
        if (removed && state != VmState.STARTING) {
            removed = false;
            apply(new VmEvent.RemoveRequested(), ignored -> {});
            return;
        }
        if (pendingChange != null && state == VmState.RUNNING) {
            stopForRestart();
            return;
        }
        if (pendingChange != null && lostLastSave() && !pendingChange.replacesRegions()) {
            pendingChange.reply().accept(VmReply.failed(record.name(), ErrorCode.INTERNAL, record.reason()));
            pendingChange = null;
        }
        if (pendingChange != null && state.rests()) {
            RunAs then = pendingChange;
            pendingChange = null;
            startAs(then);
            return;
        }
        if (state.rests() && restarts.reboots(record)) {
            apply(new VmEvent.StartRequested(true), ignored -> {});
            return;
        }
        if (event instanceof VmEvent.Started && record.stoppedIn() != null) {
            apply(new VmEvent.StopRequested(), ignored -> {});
            return;
        }
        scheduleRestart();
    }

    /** Performs the entry actions of the new state. */
    private void enter(VmEvent event, boolean wasSleeping, Consumer<VmReply> reply) {
        switch (state) {
            case STARTING -> {
                waiting = reply;
                boot();
            }
            case STOPPING -> {
                // A stop request for a VM that is already stopping waits together with the earlier ones.
                Consumer<VmReply> before = waiting;
                waiting = before.andThen(reply);
                if (wasSleeping) {
                    // The VM's volumes stay locked until its memory can no longer be resumed.
                    applyLater(
                            machine.destroy(host.discardSleep(record.name())).thenApply(done -> new VmEvent.Stopped()));
                } else if (event instanceof VmEvent.CommandEnded || event instanceof VmEvent.EndRequested) {
                    parent.tell(new GuestTracker.ShutDownGuest(record.name(), life, context.getSelf()));
                    int patienceS = event instanceof VmEvent.EndRequested
                            ? record.spec().patienceS()
                            : 0;
                    context.scheduleOnce(
                            SHUT_DOWN_LIMIT.plusSeconds(patienceS), context.getSelf(), new GracePeriodExpired(life));
                } else if (!machine.isDestroyRequested()) {
                    destroyMachine();
                }
            }
            case SLEEPING -> {
                machine.release();
                VmReply done = VmReply.done(record.name());
                CompletionStage<Void> released = machine.released();
                writer.save(record, () -> released.thenRun(() -> reply.accept(done)));
            }
            case RUNNING, PAUSED -> {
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
                VmReply failed = event instanceof VmEvent.StartFailed start
                        ? VmReply.notStarted(record.name(), start, life == 0)
                        : VmReply.failed(record.name(), ErrorCode.INTERNAL, record.reason());
                writer.save(record, () -> asked.accept(failed));
            }
            case OUTGOING, INCOMING -> reply.accept(VmReply.done(record.name()));
            case GONE -> {
                waiting = waiting.andThen(reply); // A stop request may already be waiting.
                CompletionStage<Void> ended = machine.remove();
                context.pipeToSelf(
                        ended.<Void, Void>thenCombine(writer.idle(), (done, saved) -> null)
                                .thenCompose(done -> host.delete(record.name())),
                        (done, failure) -> new Deleted(failure));
            }
        }
    }

    private void boot() {
        int now = life;
        earlyReport = null;
        context.pipeToSelf(
                starts.start(record),
                (booted, failure) -> failure == null ? booted : VmCommand.notBooted(failure, now));
    }

    void onStartDeferred(VmCommand.StartDeferred m) {
        deferred = true;
        record = record.in(state, m.why());
        publish();
        context.scheduleOnce(RESTART_RETRY, context.getSelf(), new VmCommand.RetryStart());
    }

    void retryStart() {
        if (removed || record.stoppedIn() != null) {
            apply(new VmEvent.StartFailed("stopped while " + record.reason()), reply -> {});
            return;
        }
        boot();
    }

    /** The record and the reply name the disks as they are, so that the VM can start without the resize. */
    void onNotResized(VmCommand.NotResized m) {
        ResolvedSpec actual = starts.afterFailedResize(record, m.failure());
        record = record.withSpec(actual);
        Consumer<VmReply> asked = takeWaiting();
        waiting = reply -> asked.accept(reply.withDisksOf(actual));
        apply(new VmEvent.StartFailed(m.failure().getMessage()), reply -> {});
    }

    /** Boots the VM from its disks, if it has a kernel, after its saved memory could not be restored. */
    void onRestoreFailed(RestoreFailed m) {
        if (m.life() != life || state != VmState.STARTING) {
            return;
        }
        ResolvedSpec spec = record.spec();
        if (removed || (spec.linux() == null && spec.boot().kernel() == null)) {
            apply(new VmEvent.StartFailed(m.why()), reply -> {});
            return;
        }
        context.getLog()
                .warn(
                        "cannot restore the saved memory of VM {}, so it boots from its disks: {}",
                        record.name(),
                        m.why());
        record = starts.fallBackToBoot(record, m.why());
        boot();
    }

    void answerWaiting(VmReply reply) {
        takeWaiting().accept(reply);
    }

    /** Takes the callers that wait now. Callers that arrive during a save may be waiting for something else. */
    private Consumer<VmReply> takeWaiting() {
        Consumer<VmReply> asked = waiting;
        waiting = ignored -> {};
        return asked;
    }

    private void publish() {
        String hypervisor =
                machine.current() == null && state != VmState.SLEEPING ? "" : host.hypervisor(record.spec());
        parent.tell(
                new HostActor.VmChanged(restarts.view(record, state, sinceMs, machine.current(), hypervisor), record));
    }
}
