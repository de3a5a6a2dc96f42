package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.machine.EndCause;
import dev.stardust.vm.guest.GuestStatus;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.lifecycle.VmCommand.Apply;
import dev.stardust.vm.host.lifecycle.VmCommand.Booted;
import dev.stardust.vm.host.lifecycle.VmCommand.Deleted;
import dev.stardust.vm.host.lifecycle.VmCommand.GracePeriodExpired;
import dev.stardust.vm.host.lifecycle.VmCommand.GuestChanged;
import dev.stardust.vm.host.lifecycle.VmCommand.MachineReport;
import dev.stardust.vm.host.lifecycle.VmCommand.Outcome;
import dev.stardust.vm.host.lifecycle.VmCommand.RestartDue;
import dev.stardust.vm.host.lifecycle.VmCommand.RestoreFailed;
import dev.stardust.vm.host.lifecycle.VmCommand.ShutdownIgnored;
import dev.stardust.vm.host.lifecycle.VmCommand.Uptime;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.Optional;
import java.util.function.Consumer;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.PostStop;
import org.apache.pekko.actor.typed.javadsl.AbstractBehavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.Receive;
import org.apache.pekko.japi.function.Function;

/**
 * The actor for one VM on one host. Everything that is done to the VM passes through its {@link OperationQueue}. Timers
 * and the reports of the machine and the guest become {@link VmTransitions}. When the node shuts down, the actor stops
 * but the VM keeps running.
 */
public final class VmActor extends AbstractBehavior<VmCommand> {
    private final VmContext operations;
    private final VmHost host;
    private final VmTransitions vm;

    private VmActor(ActorContext<VmCommand> context, VmContext operations) {
        super(context);
        this.operations = operations;
        host = operations.services.host();
        vm = operations.transitions;
        new SnapshotOperations(operations).adoptUnfinished();
    }

    /** Creates the actor of a new VM, which it records and starts. */
    public static Behavior<VmCommand> start(
            VmContext.Services services, ActorRef<HostActor.Command> parent, VmRecord record, Consumer<VmReply> reply) {
        return Behaviors.setup(context -> {
            VmActor actor =
                    new VmActor(context, new VmContext(context, services, parent, record, VmState.STARTING, null));
            actor.vm.startNew(reply);
            return actor;
        });
    }

    /** Creates the actor of an existing VM: one that a restarted node found, a stopped one, or an incoming migration. */
    public static Behavior<VmCommand> resume(
            VmContext.Services services,
            ActorRef<HostActor.Command> parent,
            VmRecord record,
            VmState state,
            RemoteMachine machine) {
        return Behaviors.setup(context -> {
            VmActor actor = new VmActor(context, new VmContext(context, services, parent, record, state, machine));
            actor.vm.adopt();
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
                .onMessage(VmCommand.Submit.class, by(m -> m.request().accept(operations)))
                .onMessage(VmCommand.Run.class, by(m -> m.task().run()))
                .onMessage(Apply.class, by(m -> vm.apply(m.event(), m.reply())))
                .onMessage(MachineReport.class, by(this::onMachineReport))
                .onMessage(Booted.class, by(m -> vm.onBooted(m).ifPresent(this::onMachineReport)))
                .onMessage(VmCommand.Woke.class, by(m -> vm.onWoke(m).ifPresent(this::onMachineReport)))
                .onMessage(VmCommand.Inspect.class, by(m -> m.reply()
                        .accept(vm.record().in(vm.state()))))
                .onMessage(GracePeriodExpired.class, by(vm::onGracePeriodExpired))
                .onMessage(Outcome.class, m -> m.life() == vm.life(), by(m -> vm.apply(m.event(), reply -> {})))
                .onMessage(RestoreFailed.class, by(vm::onRestoreFailed))
                .onMessage(VmCommand.NotResized.class, m -> vm.state() == VmState.STARTING, by(vm::onNotResized))
                .onMessage(VmCommand.StartDeferred.class, by(vm::onStartDeferred))
                .onMessage(VmCommand.RetryStart.class, by(m -> vm.retryStart()))
                .onMessage(Deleted.class, this::onDeleted)
                .onMessage(Uptime.class, by(vm::onUptime))
                .onMessage(
                        ShutdownIgnored.class,
                        m -> m.life() == vm.life() && vm.state().isActive(),
                        by(m -> vm.withdrawStop()))
                .onMessage(GuestChanged.class, by(this::onGuestChanged))
                .onMessage(RestartDue.class, by(this::onRestartDue))
                .onAnyMessage(outdated -> this)
                .onSignal(PostStop.class, signal -> {
                    operations.actorStopped();
                    return this;
                })
                .build();
    }

    private <M> Function<M, Behavior<VmCommand>> by(Consumer<M> handler) {
        return message -> {
            handler.accept(message);
            operations.dispatch();
            return this;
        };
    }

    private void onGuestChanged(GuestChanged m) {
        if (m.view().ready()) {
            vm.restarts().guestAnswers();
        }
        if (m.view().health().equals(GuestStatus.UNHEALTHY)
                && vm.state() == VmState.RUNNING
                && vm.restarts().stopsWhenUnhealthy(vm.record())) {
            vm.apply(
                    new VmEvent.CommandEnded(
                            "its health check failed"
                                    + (m.view().problem() == null
                                            ? ""
                                            : ": " + m.view().problem()),
                            1),
                    reply -> {});
        }
    }

    /** The restart goes through the host actor, which knows whether the host may start VMs yet. */
    private void onRestartDue(RestartDue m) {
        if (m.life() == vm.life()
                && vm.state().rests()
                && vm.restarts().delayMs(vm.record()).isPresent()) {
            if (host.policies().mayStart(vm.record())) {
                operations.parent.tell(new HostActor.AutoRestart(vm.record().name()));
            }
            vm.checkRestartAfter(RetryPolicy.STEADY.delay());
        }
    }

    private void onMachineReport(MachineReport told) {
        // A guest can exit before this actor has its new machine.
        if (vm.state() == VmState.STARTING
                || (vm.state() == VmState.SLEEPING && operations.queue.has(OperationKind.WAKE::equals))) {
            vm.postpone(told);
            return;
        }
        switch (told.phase()) {
            case ENDED -> ended(told);
            case FAILED -> failed(told);
            case RUNNING, PAUSED -> vm.updateReason(told.reason());
            case CREATED -> {}
        }
    }

    /** After a panic Linux resets the machine, and the reason appears only in the serial log. */
    private void ended(MachineReport report) {
        VmEvent ended = new VmEvent.GuestEnded(report.reason(), ReasonCode.of(report.cause()));
        vm.applyLater(host.panic(vm.record().name())
                .exceptionally(failure -> Optional.empty())
                .thenCombine(
                        host.saveMemory(vm.record().name()),
                        (panic, unsaved) -> panic.isPresent()
                                ? failure("kernel panic in the guest: " + panic.get(), unsaved)
                                : VmTransitions.ifSaved(ended, unsaved)));
    }

    private void failed(MachineReport report) {
        if (vm.record().spec().extras().persistentMemory() == null) {
            vm.apply(new VmEvent.MachineFailed(report.reason()), reply -> {});
        } else {
            vm.applyLater(host.saveMemory(vm.record().name())
                    .thenApply(unsaved ->
                            failure(report.reason(), report.cause() == EndCause.PANIC ? unsaved : Optional.empty())));
        }
    }

    private static VmEvent failure(String reason, Optional<String> unsaved) {
        return new VmEvent.MachineFailed(reason + unsaved.map("; "::concat).orElse(""));
    }

    private Behavior<VmCommand> onDeleted(Deleted deleted) {
        String name = vm.record().name();
        if (deleted.failure() != null) {
            getContext().getLog().warn("VM {} was removed, but its files cannot be deleted", name, deleted.failure());
        }
        vm.answerWaiting(VmReply.done(name));
        return Behaviors.stopped();
    }
}
