package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.host.CommandHold;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.host.lifecycle.VmCommand.Booted;
import dev.stardust.vm.host.lifecycle.VmCommand.Deleted;
import dev.stardust.vm.host.lifecycle.VmCommand.GracePeriodExpired;
import dev.stardust.vm.host.lifecycle.VmCommand.MachineReport;
import dev.stardust.vm.host.lifecycle.VmCommand.Outcome;
import dev.stardust.vm.host.lifecycle.VmCommand.RestartDue;
import dev.stardust.vm.host.lifecycle.VmCommand.RestoreFailed;
import dev.stardust.vm.host.lifecycle.VmCommand.Uptime;
import dev.stardust.vm.host.service.GracefulStop;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.spec.Workload;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.javadsl.ActorContext;

/**
 * The state of one VM. It applies the transitions of {@link VmLifecycle}, has the {@link VmHost} do the work for each,
 * and reports every new state to its {@link Owner}. Confined to the thread of its {@link VmActor}.
 */
final class VmTransitions {
    /** The side of the actor that knows the VM's operations. */
    interface Owner {
        /** The VM's state or record has changed. */
        void changed();

        /** Returns whether a stop or a removal waits for the start in progress. */
        boolean isStartCancelled();

        /** Starts the VM again after its guest has requested a reboot. */
        void reboot();

        /** Cancels the operations of a VM that is leaving this host. Completes when its files can be deleted. */
        CompletionStage<Void> endOperations();
    }

    private record Restart(SpecRequest request, Consumer<VmReply> reply) {}

    private static final Duration SHUTDOWN_REQUEST_TIMEOUT = Duration.ofMinutes(5);

    private static final int KILLED_CODE = 137;

    private final ActorContext<VmCommand> context;
    private final VmHost host;
    private final RestartTracker restarts;
    private final MachineHandle machine;
    private final RecordWriter writer;
    private final StartSequence starts;
    private final ActorRef<HostActor.Command> parent;
    private final Owner owner;
    private VmRecord record;
    private VmState state;
    private long sinceMs = System.currentTimeMillis();

    /** A machine status that arrived before the start completed. A guest can exit that quickly. */
    private MachineReport earlyReport;

    /** Counts the VM's starts, so that late messages from an earlier run can be ignored. */
    private int life;

    /** The start that follows the stop in progress. */
    private Restart restart;

    private Consumer<VmReply> waiting = reply -> {};

    VmTransitions(
            ActorContext<VmCommand> context,
            VmHost host,
            ActorRef<HostActor.Command> parent,
            Owner owner,
            VmRecord record,
            VmState state,
            RemoteMachine machine) {
        this.context = context;
        this.host = host;
        this.restarts = new RestartTracker(host.policies());
        this.parent = parent;
        this.owner = owner;
        this.record = record;

        this.state = state;
        this.machine = new MachineHandle(host, () -> this.record.spec(), machine);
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

    /** Returns the VM's machine, or null. */
    RemoteMachine machine() {
        return machine.current();
    }

    boolean reboots() {
        return state.rests() && restarts.reboots(record);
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
        if (state == VmState.STOPPING) {
            destroyMachine();
        }
    }

    /** Keeps the report of a machine that the VM does not have yet; null drops it. */
    void postpone(MachineReport report) {
        earlyReport = report;
    }

    /** Returns the report of the new machine that arrived during the wake, if any. */
    Optional<MachineReport> onWoke(VmCommand.Woke m) {
        if (state == VmState.SLEEPING) {
            machine.attach(m.machine());
        } else {
            var unused = host.stopMachine(record.spec(), m.machine());
        }
        apply(new VmEvent.Resumed(), m.reply());
        return Optional.ofNullable(earlyReport);
    }

    /** Notes that the guest was asked to shut down within {@code patienceS} seconds, and must not be restarted. */
    void shutdownRequested(int patienceS, StopCause cause) {
        context.scheduleOnce(
                SHUTDOWN_REQUEST_TIMEOUT.plusSeconds(
                        Math.max(patienceS, record.spec().patienceS())),
                context.getSelf(),
                new VmCommand.ShutdownIgnored(life));
        update(restarts.shutdownRequested(record, cause), () -> {});
    }

    /** Notes that a request to shut down did not reach the guest. */
    void shutdownRefused() {
        if (state.isActive() && restarts.shutdownRefused()) {
            withdrawStop();
        }
    }

    void withdrawStop() {
        if (record.stoppedIn() != null) {
            update(restarts.keptRunning(record), () -> {});
        }
    }

    /** Fails unless the next start can be held. */
    void requireHoldable() {
        CommandHold.requirePossible(record.spec(), starts.resumesMemory(record));
    }

    void update(VmRecord changed, Runnable saved) {
        record = changed;
        publish();
        writer.save(record, saved);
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

    /** Records a stop that waits for the start in progress, so that a restarted node completes it. */
    void stopAfterStart(StopCause cause) {
        record = restarts.stopped(record, cause);
        publish();
        saveStop();
    }

    /** Changes only the stop: a start saves the spec that it uses, which this actor learns when the start has finished. */
    private void saveStop() {
        VmRecord stopped = record;
        writer.update(stopped.name(), saved -> saved.withRestartState(stopped.stoppedIn(), saved.restarts())
                .withStopCause(stopped.stopCause()));
    }

    void stop(VmEvent event, StopCause cause, Consumer<VmReply> reply) {
        if (VmLifecycle.next(state, event).isPresent()) {
            record = restarts.stopped(record, cause);
            if (event instanceof VmEvent.EndRequested && state.isActive() && cause.kind() == StopCause.Kind.REQUEST) {
                saveStop(); // A node that restarts during the grace period must not start the VM again.
            }
        }
        // The request completes a graceful shutdown, whose client has not seen the failure yet.
        boolean reportsFailure = event instanceof VmEvent.StopRequested && lostLastSave();
        VmReply failed = failure();
        apply(event, reportsFailure ? stopped -> reply.accept(failed) : reply);
    }

    private VmReply failure() {
        return VmReply.failed(record.name(), ErrorCode.INTERNAL, record.reason());
    }

    private boolean lostLastSave() {
        return state == VmState.FAILED && record.reasonCode() == ReasonCode.SAVE_FAILED;
    }

    /** Adds a caller that waits for the start or the removal in progress. */
    void join(Consumer<VmReply> reply) {
        waiting = waiting.andThen(reply);
    }

    /** Starts the VM with the requested spec, after stopping it if necessary. */
    void restart(SpecRequest request, Consumer<VmReply> reply) {
        if (state.rests()) {
            record = starts.changeSpec(record, request.spec(), request.freshDisks());
            apply(new VmEvent.StartRequested(), reply);
            return;
        }
        restart = new Restart(request, reply);
        record = record.withStopCause(StopCause.RECONFIGURATION);
        apply(
                request.stopsGracefully(record.spec()) ? new VmEvent.EndRequested(null) : new VmEvent.StopRequested(),
                stopped -> {});
    }

    /** Gives a stopped VM the disks and the saved memory of {@code spec}. */
    CompletionStage<Void> reset(ResolvedSpec spec, StopCause cause) {
        record = restarts.stopped(starts.changeSpec(record, spec, true), cause).withStopCause(cause);
        publish();
        return starts.resetNow(record);
    }

    /** Lets a restart end with its stop. Returns false if its start has begun. */
    boolean cancelRestart() {
        boolean pending = restart != null;
        restart = null;
        return pending;
    }

    /** Replaces the VM's record, and so its epoch, after a migration was completed or aborted. */
    void replaceRecord(VmRecord next) {
        record = next.in(next.state(), record.reason(), record.reasonCode())
                .withRestartState(record.stoppedIn(), record.restarts())
                .withStopCause(record.stopCause());
        publish();
    }

    /** Records the spec that a step of a change has given a running or a stopped VM. */
    void reconfigured(ResolvedSpec spec, boolean running, Consumer<VmReply> reply) {
        if (!record.spec().isSameVm(spec) || (running ? state != VmState.RUNNING : !state.rests())) {
            reply.accept(VmReply.failed(record.name(), ErrorCode.CONFLICT, "the VM is " + state.label()));
            return;
        }
        update(record.withSpec(spec), () -> reply.accept(VmReply.done(record.name())));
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

    private void shutDownGuest(Integer timeS) {
        parent.tell(new ShutDownGuest(record.name(), life, record.spec(), machine.current(), timeS, context.getSelf()));
    }

    private void powerOffAfter(Duration delay) {
        context.scheduleOnce(delay, context.getSelf(), new GracePeriodExpired(life));
    }

    /**
     * Records how the command has exited during a stop that a user requested. After the cluster's own stops, an exit code
     * would make an interrupted job look finished.
     */
    private void recordExitDuringStop(VmEvent.CommandEnded ended) {
        if (lacksExitCodeOfRequestedStop() && !machine.isDestroyRequested()) {
            record = record.in(state, ended.reason(), ended.reasonCode()).withExitCode(ended.code());
            publish();
        }
    }

    private boolean lacksExitCodeOfRequestedStop() {
        return record.exitCode() == null
                && record.stopCause() != null
                && record.stopCause().kind() == StopCause.Kind.REQUEST;
    }

    /** A command that has not exited when its VM is powered off counts as killed, as in Docker. */
    private void recordKillByPowerOff() {
        Workload workload = record.spec().workload();
        if (lacksExitCodeOfRequestedStop()
                && record.hold() == null
                && workload != null
                && !workload.command().isEmpty()) {
            record = record.withExitCode(KILLED_CODE);
        }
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
            var unused = host.stopMachine(booted.spec(), booted.machine()); // The start was abandoned.
            return Optional.empty();
        }
        machine.attach(booted.machine());
        record = record.withSpec(booted.spec());
        starts.guestRan();
        apply(new VmEvent.Started(), reply -> {});
        return Optional.ofNullable(earlyReport);
    }

    void apply(VmEvent event, Consumer<VmReply> reply) {
        if (state == VmState.STOPPING && event instanceof VmEvent.CommandEnded ended) {
            recordExitDuringStop(ended);
        } else if (state == VmState.STOPPING && event instanceof VmEvent.Stopped) {
            recordKillByPowerOff();
        }
        VmState next = VmLifecycle.next(state, event).orElse(null);
        if (next == null) {
            reply.accept(VmStatusMessages.refusal(record.name(), state, event));
            return;
        }
        context.getLog().info("VM {}: {} -> {} on {}", record.name(), state, next, event);
        // The uptime continues through a migration attempt that leaves the VM on this host.
        if (next != VmState.OUTGOING && !(event instanceof VmEvent.OutgoingAborted)) {
            sinceMs = System.currentTimeMillis();
            record = state == VmState.INCOMING && !next.rests() ? record : record.withoutEarlierUptime();
        }
        VmState previous = state;
        state = next;
        record = VmStatusMessages.entering(record, next, event, this::remark);
        record = next.rests() ? restarts.exited(record.withExitCodeBeforeHold()) : record;
        if (event instanceof VmEvent.CommandEnded ended) {
            record = record.withExitCode(ended.code());
        } else if (event instanceof VmEvent.GuestEnded ended) {
            restarts.guestEnded(ended.reasonCode());
        } else if (event instanceof VmEvent.StartRequested start) {
            record = record.withHold(start.held() ? new CommandHold(record.exitCode()) : null);
            record = restarts.starting(record.withExitCode(null), start.byItself());
            record = starts.newRun(record);
            machine.newRun();
            life++;
        }
        publish();
        enter(event, previous, reply);
        if (restart != null && state.rests()) {
            Restart then = restart;
            restart = null;
            if (!lostLastSave() || then.request().replacesRegions()) {
                restart(then.request(), then.reply());
                return;
            }
            then.reply().accept(failure());
        }
        if (reboots()) {
            owner.reboot();
        } else {
            scheduleRestart();
        }
    }

    /** Performs the entry actions of the new state. */
    private void enter(VmEvent event, VmState previous, Consumer<VmReply> reply) {
        switch (state) {
            case STARTING -> {
                waiting = reply;
                boot();
            }
            case STOPPING -> {
                // A stop request for a VM that is already stopping waits together with the earlier ones.
                Consumer<VmReply> before = waiting;
                waiting = before.andThen(reply);
                if (previous == VmState.SLEEPING) {
                    // The VM's volumes stay locked until its memory can no longer be resumed.
                    applyLater(
                            machine.destroy(host.discardSleep(record.name())).thenApply(done -> new VmEvent.Stopped()));
                } else if (event instanceof VmEvent.CommandEnded) {
                    shutDownGuest(null);
                    powerOffAfter(GracefulStop.FLUSH_TIME);
                } else if (event instanceof VmEvent.EndRequested request) {
                    // The agent of a guest that is flushing its disks no longer responds, which would end the wait.
                    if (previous != VmState.STOPPING) {
                        shutDownGuest(request.timeS());
                    }
                    boolean hasAgent = record.spec().linux() != null || restarts.hasGuestAnswered();
                    powerOffAfter(GracefulStop.gracePeriod(record.spec(), request.timeS())
                            .plus(hasAgent ? GracefulStop.FLUSH_TIME : Duration.ZERO));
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
                        : failure();
                VmReply applied = VmReply.done(record.name());
                writer.save(record, () -> {
                    asked.accept(failed);
                    reply.accept(applied);
                });
            }
            case OUTGOING, INCOMING -> reply.accept(VmReply.done(record.name()));
            case GONE -> {
                waiting = waiting.andThen(reply); // A stop request may already be waiting.
                CompletionStage<Void> ended = machine.remove().thenCombine(owner.endOperations(), (gone, over) -> null);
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
        record = record.in(state, m.why());
        publish();
        context.scheduleOnce(RetryPolicy.STEADY.delay(), context.getSelf(), new VmCommand.RetryStart());
    }

    void retryStart() {
        if (owner.isStartCancelled()) {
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
        if (owner.isStartCancelled() || (spec.linux() == null && spec.boot().kernel() == null)) {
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
        owner.changed();
    }

    /** @param operation see {@link VmView#operation} */
    VmView view(String operation) {
        String hypervisor =
                machine.current() == null && state != VmState.SLEEPING ? "" : host.hypervisor(record.spec());
        return restarts.view(record, state, sinceMs, machine.current(), hypervisor, operation)
                .withCpuFeatures(hypervisor.isEmpty() ? null : host.cpuFeatures(record.spec()))
                .withEarlierSince(
                        record.arrival() == null || state.rests()
                                ? null
                                : record.arrival().sinceMs());
    }
}
