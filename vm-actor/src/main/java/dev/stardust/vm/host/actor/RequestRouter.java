package dev.stardust.vm.host.actor;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.BarrierRequest;
import dev.stardust.vm.host.CommandHold;
import dev.stardust.vm.host.ConsoleOutput;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.host.GuestRequest;
import dev.stardust.vm.host.HostActor.AttachBalloon;
import dev.stardust.vm.host.HostActor.AutoRestart;
import dev.stardust.vm.host.HostActor.Command;
import dev.stardust.vm.host.HostActor.LifecycleRequest;
import dev.stardust.vm.host.HostActor.RunAs;
import dev.stardust.vm.host.HostActor.SaveBase;
import dev.stardust.vm.host.HostActor.SaveBoot;
import dev.stardust.vm.host.HostActor.SetBalloon;
import dev.stardust.vm.host.HostActor.Step;
import dev.stardust.vm.host.HostActor.Verb;
import dev.stardust.vm.host.MemoryRequest;
import dev.stardust.vm.host.MigrationReport;
import dev.stardust.vm.host.ParkSessions;
import dev.stardust.vm.host.PressureRequest;
import dev.stardust.vm.host.Reconfigure;
import dev.stardust.vm.host.ResetVm;
import dev.stardust.vm.host.SleepRequest;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmSaver;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VolumeRequest;
import dev.stardust.vm.host.lifecycle.ChangeOperations;
import dev.stardust.vm.host.lifecycle.LifecycleOperations;
import dev.stardust.vm.host.lifecycle.MigrationOperations;
import dev.stardust.vm.host.lifecycle.OperationKind;
import dev.stardust.vm.host.lifecycle.SleepOperations;
import dev.stardust.vm.host.lifecycle.SleepOperations.Need;
import dev.stardust.vm.host.lifecycle.SnapshotBarrier;
import dev.stardust.vm.host.lifecycle.SnapshotOperations;
import dev.stardust.vm.host.lifecycle.SpecRequest;
import dev.stardust.vm.host.lifecycle.SubmitOperation;
import dev.stardust.vm.host.lifecycle.VmCommand;
import dev.stardust.vm.host.lifecycle.VmContext;
import dev.stardust.vm.host.service.Consoles;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.SerialLogs;
import dev.stardust.vm.host.service.VmHost;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.ActorContext;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.actor.typed.javadsl.ReceiveBuilder;

/** Turns each request that a host gets for one of its VMs into an operation in that VM's queue. Confined to the thread of {@link LocalHostActor}. */
final class RequestRouter {
    private static final long BYTES_PER_MIB = 1 << 20;

    /** The VM's queue has admitted a request that the host answers. */
    private record Admitted(Runnable handler) implements Command {}

    private final String hostId;
    private final SnapshotBarriers barriers = new SnapshotBarriers();
    private final Map<String, HostedVm> vms;
    private final Function<String, Optional<RemoteMachine>> machines;
    private final GuestTracker guestTracker;
    private final Optional<IdleSleep> idle;
    private final GuestRequestHandler guestRequests;
    private final GcRequestHandler gcRequests;
    private final MemoryRequestHandler memoryRequests;
    private final Map<String, Consumer<VmReply>> removals = new HashMap<>();
    private boolean ready;

    RequestRouter(
            ActorContext<Command> context,
            String hostId,
            VmContext.Services services,
            Map<String, HostedVm> vms,
            Function<String, Optional<RemoteMachine>> machines,
            SerialLogs logs,
            Consoles consoles,
            GuestTracker guestTracker,
            Optional<IdleSleep> idle) {
        this.hostId = hostId;
        this.vms = vms;
        this.machines = machines;
        this.guestTracker = guestTracker;
        this.idle = idle;
        VmHost host = services.host();
        GuestHandler guests = services.guests();
        memoryRequests = new MemoryRequestHandler(host, guests.agents());
        gcRequests = new GcRequestHandler(context, host, guests.agents(), vms, this::running);
        guestRequests = new GuestRequestHandler(hostId, host, vms, this::running, logs, consoles, guests);
    }

    /** Returns whether the host has taken over its VMs and discarded the others, so that it may start VMs. */
    boolean isReady() {
        return ready;
    }

    void setReady(boolean now) {
        ready = now;
    }

    ReceiveBuilder<Command> addTo(ReceiveBuilder<Command> receive) {
        return receive.onMessage(SubmitOperation.class, by(m -> submit(m.vm(), m.missing(), m.request())))
                .onMessage(SaveBoot.class, by(this::onSaveBoot))
                .onMessage(Admitted.class, by(m -> m.handler().run()))
                .onMessage(LifecycleRequest.class, by(this::onAct))
                .onMessage(RunAs.class, by(this::onRunAs))
                .onMessage(AutoRestart.class, by(this::onAutoRestart))
                .onMessage(SaveBase.class, by(this::onSaveBase))
                .onMessage(BarrierRequest.class, by(barriers::handle))
                .onMessage(ResetVm.class, by(this::onReset))
                .onMessage(Reconfigure.class, by(this::onReconfigure))
                .onMessage(
                        AttachBalloon.class,
                        by(m -> submit(m.vm(), m.reply(), vm -> new ChangeOperations(vm).attachBalloon(m.reply()))))
                .onMessage(
                        SleepRequest.Pause.class,
                        by(m -> submit(m.vm(), m.reply(), vm -> new SleepOperations(vm).pause(m.why(), m.reply()))))
                .onMessage(
                        SleepRequest.Sleep.class,
                        by(m -> submit(
                                m.vm(), m.reply(), vm -> new SleepOperations(vm).sleep(m.why(), false, m.reply()))))
                .onMessage(
                        SleepRequest.Wake.class,
                        by(m -> submit(m.vm(), m.reply(), vm -> new SleepOperations(vm).wake(m.reply()))))
                .onMessage(
                        Step.class,
                        by(m -> forward(
                                m.vm(), new VmCommand.Submit(vm -> new MigrationOperations(vm).step(m)), m.reply())))
                .onMessage(
                        MigrationReport.class,
                        by(m -> submit(m.vm(), missing -> {}, vm -> new MigrationOperations(vm).report(m))))
                .onMessage(ParkSessions.class, by(m -> guestTracker.park(m, vms.get(m.vm()))))
                .onMessage(GuestRequest.class, by(this::onGuestRequest))
                .onMessage(MemoryRequest.class, by(this::onMemoryRequest))
                .onMessage(SetBalloon.class, by(this::onSetBalloon))
                .onMessage(PressureRequest.class, by(this::onPressureRequest))
                .onMessage(GcRequest.class, by(this::onGcRequest))
                .onMessage(GcRequestHandler.CheckIdle.class, by(m -> gcRequests.checkIdle()));
    }

    private static <M> org.apache.pekko.japi.function.Function<M, Behavior<Command>> by(Consumer<M> handler) {
        return message -> {
            handler.accept(message);
            return Behaviors.same();
        };
    }

    private void onPressureRequest(PressureRequest request) {
        Runnable handler = () -> memoryRequests.handle(request, vms, this::running);
        if (request instanceof PressureRequest.Balloon m) {
            admit(m.vm(), OperationKind.BALLOON, Need.NOTHING, m.reply(), handler);
        } else {
            handler.run();
        }
    }

    /** Passes a request to a VM's queue. The actor of a VM that is gone may stop before it reads the request. */
    private void submit(String vm, Consumer<VmReply> missing, Consumer<VmContext> request) {
        if (vms.containsKey(vm) && vms.get(vm).view().in(VmState.GONE)) {
            missing.accept(missing(vm));
        } else {
            forward(vm, new VmCommand.Submit(request), missing);
        }
    }

    /** Runs a handler of the host when the VM's queue allows it. The handler reports a missing VM itself. */
    private void admit(String vm, OperationKind kind, Need need, Consumer<VmReply> refusal, Runnable handler) {
        if (need != Need.NOTHING) {
            used(vm);
        }
        submit(vm, missing -> handler.run(), context -> new SleepOperations(context)
                .admit(kind, need, refusal, new Admitted(handler)));
    }

    private void onSaveBoot(SaveBoot m) {
        submit(m.vm(), m.missing(), vm -> new SnapshotOperations(vm).takeBoot(m.machine(), m.snapshot(), m.reply()));
    }

    private void used(String vm) {
        idle.ifPresent(sleep -> sleep.watch().used(vm));
    }

    private void onGuestRequest(GuestRequest request) {
        guestTracker.noteSignal(request);
        if (request instanceof GuestRequest.ConsoleExchange m) {
            admit(
                    m.vm(),
                    OperationKind.ACCESS,
                    Need.RUNNING,
                    refusal -> m.replyTo().tell(ConsoleOutput.failed(refusal.message())),
                    () -> guestRequests.handle(m));
            return;
        }
        // These proceed at once, and wait for the guest agent while a sleeping VM wakes.
        if (request instanceof GuestRequest.StartExec m) {
            admit(m.vm(), OperationKind.ACCESS, Need.RUNNING, refusal -> {}, () -> {});
        } else if (request instanceof GuestRequest.StartCopy m) {
            admit(m.vm(), OperationKind.ACCESS, Need.RUNNING, refusal -> {}, () -> {});
        }
        guestRequests.handle(request);
    }

    private void onGcRequest(GcRequest m) {
        boolean automatic = GcRequestHandler.IDLE.equals(m.trigger()) || PressureRequest.GC_TRIGGER.equals(m.trigger());
        admit(
                m.vm(),
                OperationKind.ACCESS,
                automatic ? Need.NOTHING : Need.RUNNING,
                refusal -> m.replyTo()
                        .tell(GcSequence.failed(m.vm(), new ClusterException(refusal.code(), refusal.message()), null)),
                () -> gcRequests.handle(m));
    }

    private void onMemoryRequest(MemoryRequest m) {
        boolean shows = m.verb() == MemoryRequest.Verb.SHOW;
        admit(
                m.vm(),
                shows ? OperationKind.ACCESS : OperationKind.QUERY,
                shows ? Need.NOTHING : Need.RUNNING,
                refusal -> m.replyTo().tell(new MemoryRequest.Response(refusal, null, null)),
                () -> memoryRequests.handle(m, vms.get(m.vm())));
    }

    /** A snapshot does not count as use, because scheduled ones must not keep a VM awake. */
    private void onSaveBase(SaveBase m) {
        SnapshotBarrier barrier = barriers.open(m);
        submit(
                m.vm(),
                missing -> m.replyTo()
                        .tell(VmSaver.Saved.failed(OperationKind.SNAPSHOT.cannot(m.vm()) + "it is not on this host")),
                vm -> new SnapshotOperations(vm).take(m, barrier));
    }

    private void onReconfigure(Reconfigure m) {
        if (!m.dryRun()) {
            used(m.vm());
        }
        submit(
                m.vm(),
                missing -> ChangeOperations.untried(m)
                        .accept(VmReply.failed(
                                m.vm(),
                                ErrorCode.CONFLICT,
                                "VM " + m.vm() + " has not started on its host yet, or is being removed."
                                        + " Try again if 'stardust ps -a' still lists it")),
                vm -> new ChangeOperations(vm).reconfigure(m));
    }

    void extendVolume(String writer, VolumeRequest m) {
        used(writer);
        submit(
                writer,
                missing -> m.replyTo().tell(new VolumeRequest.Done(missing, null, writer)),
                vm -> new ChangeOperations(vm).extendVolume(m));
    }

    private void onRunAs(RunAs m) {
        SpecRequest request = new SpecRequest(m.spec(), m.freshDisks(), m.anew());
        submitStart(m.vm(), m.replyTo()::tell, vm -> vm.runAs(request, m.replyTo()::tell));
    }

    private void onReset(ResetVm m) {
        submitStart(m.vm(), m.replyTo()::tell, vm -> vm.reset(m));
    }

    private void onAutoRestart(AutoRestart m) {
        submitStart(m.vm(), refusal -> {}, LifecycleOperations::restartByPolicy);
    }

    private void submitStart(String vm, Consumer<VmReply> refusal, Consumer<LifecycleOperations> start) {
        if (ready) {
            submit(vm, refusal, context -> start.accept(new LifecycleOperations(context)));
        } else {
            refusal.accept(stillStarting(vm));
        }
    }

    private VmReply missing(String vm) {
        return ready
                ? VmReply.failed(vm, ErrorCode.NOT_FOUND, "no VM " + vm + " on host " + hostId)
                : stillStarting(vm);
    }

    VmReply stillStarting(String vm) {
        return VmReply.failed(vm, ErrorCode.REFUSED, "host " + hostId + " is still starting. Try again shortly");
    }

    void onAct(LifecycleRequest m) {
        Consumer<VmReply> reply = m.replyTo()::tell;
        if (m.verb() == Verb.WAKE) {
            used(m.vm());
        }
        switch (m.verb()) {
            case START -> submitStart(m.vm(), reply, vm -> vm.start(reply));
            case START_HELD -> submitStart(m.vm(), reply, vm -> vm.startHeld(reply));
            case RELEASE -> onRelease(m.vm(), reply);
            case STOP -> submit(m.vm(), reply, vm -> new LifecycleOperations(vm).kill(m.cause(), reply));
            case END ->
                submit(m.vm(), reply, vm -> new LifecycleOperations(vm)
                        .stopGracefully(m.patienceS(), m.cause(), reply));
            case REMOVE -> onRemove(m, reply);
            case POWER_BUTTON, SHUT_DOWN -> submit(m.vm(), reply, vm -> new LifecycleOperations(vm).shutDown(m));
            case PAUSE ->
                submit(m.vm(), reply, vm -> new SleepOperations(vm).pause(SleepRequest.Reason.of(m.cause()), reply));
            case SLEEP ->
                submit(m.vm(), reply, vm -> new SleepOperations(vm)
                        .sleep(
                                SleepRequest.Reason.of(m.cause()),
                                !StopCause.ASLEEP_BEFORE_SNAPSHOT.equals(m.cause()),
                                reply));
            case UNPAUSE -> submit(m.vm(), reply, vm -> new SleepOperations(vm).unpause(reply));
            case WAKE -> submit(m.vm(), reply, vm -> new SleepOperations(vm).wake(reply));
        }
    }

    private void onRelease(String name, Consumer<VmReply> reply) {
        HostedVm kept = vms.get(name);
        CompletionStage<VmReply> started = kept == null
                        || kept.view().rests()
                        || !CommandHold.appliesTo(kept.record().spec())
                ? CompletableFuture.completedStage(VmReply.done(name))
                : guestTracker.commandStarted(name);
        used(name);
        submit(name, reply, vm -> new LifecycleOperations(vm)
                .release(released ->
                        (released.ok() ? started : CompletableFuture.completedStage(released)).thenAccept(reply)));
    }

    /** A second removal shares the result of the first, so that it never returns while the files still exist. */
    private void onRemove(LifecycleRequest m, Consumer<VmReply> reply) {
        if (vms.containsKey(m.vm()) && vms.get(m.vm()).view().in(VmState.GONE)) {
            removals.merge(m.vm(), reply, Consumer::andThen);
        } else {
            submit(m.vm(), reply, vm -> new LifecycleOperations(vm).remove(m.cause(), reply));
        }
    }

    /** Notes that a VM's files are deleted and its actor has stopped. */
    void removed(String vm) {
        Optional.ofNullable(removals.remove(vm)).ifPresent(reply -> reply.accept(VmReply.done(vm)));
    }

    private void onSetBalloon(SetBalloon m) {
        admit(m.vm(), OperationKind.BALLOON, Need.RUNNING, m.replyTo()::tell, () -> running(m.vm())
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

    /** Returns the VM's machine if the VM is running on this host. */
    private Optional<RemoteMachine> running(String vm) {
        HostedVm kept = vms.get(vm);
        return kept == null || !kept.view().in(VmState.RUNNING) ? Optional.empty() : machines.apply(vm);
    }

    void forward(String vm, VmCommand command, Consumer<VmReply> reply) {
        HostedVm kept = vms.get(vm);
        if (kept == null) {
            reply.accept(missing(vm));
        } else {
            kept.actor().tell(command);
        }
    }
}
