package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.ResetVm;
import dev.stardust.vm.host.StopCause;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.lifecycle.SleepOperations.Need;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;

/** Queues the operations that start, stop, restart and remove a VM. Runs on the thread of its {@link VmActor}. */
public record LifecycleOperations(VmContext vm) {
    /** A start cannot be interrupted in the middle of a step, which may be a long download. */
    private static final Duration CANCELLED_START_WAIT = Duration.ofSeconds(5);

    /** A guest without an agent gets a minute to react to its power button. */
    private static final int MOVE_POWER_OFF_S = 60;

    private VmTransitions transitions() {
        return vm.transitions;
    }

    private void submit(Operation operation, Need need) {
        vm.queue.submit(new SleepOperations(vm).withGuest(operation, () -> need));
    }

    /** Starts a stopped VM, or wakes a sleeping one. */
    public void start(Consumer<VmReply> reply) {
        vm.queue.submit(Operation.lasting(OperationKind.START, reply, operation -> {
            if (vm.state().isSuspended()) {
                new SleepOperations(vm).continueAsWake(operation, reply);
            } else {
                vm.queue.finish(operation);
                startNow(new VmEvent.StartRequested(), reply, reply);
            }
        }));
    }

    /** Starts a stopped VM, but not its main command. */
    public void startHeld(Consumer<VmReply> reply) {
        vm.queue.submit(Operation.lasting(OperationKind.START, reply, operation -> {
            transitions().requireHoldable();
            vm.queue.finish(operation);
            startNow(new VmEvent.StartRequested(false, true), reply, reply);
        }));
    }

    /** Lets a held command start. The reply does not wait for that. */
    public void release(Consumer<VmReply> reply) {
        // A start overwrites the saved record, so the release waits for a start in progress.
        submit(
                Operation.instant(OperationKind.QUERY, reply, () -> releaseNow(reply)),
                isHeld() ? Need.RUNNING : Need.NOTHING);
    }

    private void releaseNow(Consumer<VmReply> reply) {
        if (!isHeld()) {
            reply.accept(VmReply.done(vm.name));
        } else if (vm.state() == VmState.RUNNING && transitions().record().stoppedIn() == null) {
            transitions().update(transitions().record().withHold(null), () -> reply.accept(VmReply.done(vm.name)));
        } else {
            String reason = transitions().view(null).reason();
            reply.accept(vm.conflict("cannot release VM " + vm.name + ": it stopped while it was held"
                    + (reason.isEmpty() ? "" : " (" + reason + ")") + ". Run 'stardust start " + vm.name + "'"));
        }
    }

    private boolean isHeld() {
        return transitions().record().hold() != null;
    }

    /** Refuses to move a held VM that is not stopped, because the target host would run its command. */
    boolean allowsMove(Consumer<VmReply> refusal) {
        boolean allowed = !isHeld() || vm.state().rests();
        if (!allowed) {
            refusal.accept(vm.conflict("cannot move VM " + vm.name
                    + ": its command is held. Try again when the VM has been released or stopped"));
        }
        return allowed;
    }

    /** Starts a VM if its restart policy still wants that. The actor repeats the request until the VM starts. */
    public void restartByPolicy() {
        vm.queue.submit(Operation.instant(OperationKind.START, refusal -> {}, () -> {
                    if (vm.state().rests()
                            && transitions()
                                    .restarts()
                                    .delayMs(transitions().record())
                                    .isPresent()) {
                        startNow(new VmEvent.StartRequested(true), refusal -> {}, started -> {});
                    }
                })
                .inBackground());
    }

    /** Starts a VM whose guest has requested a reboot. Another VM may have taken its volumes while it waited for its turn. */
    void reboot() {
        Consumer<VmReply> retry = refusal -> vm.after(RetryPolicy.STEADY.delay(), this::reboot);
        if (transitions().reboots()) {
            vm.queue.submit(Operation.instant(OperationKind.RESTART, retry, () -> {
                if (transitions().reboots()) {
                    startNow(new VmEvent.StartRequested(true), retry, started -> {});
                }
            }));
        }
    }

    private void startNow(VmEvent.StartRequested start, Consumer<VmReply> refusal, Consumer<VmReply> reply) {
        if (hostAllowsStart(refusal) && reserveVolumes(vm.spec(), refusal)) {
            transitions().apply(start, reply);
            vm.services.volumes().unreserve(vm.name);
        }
    }

    /** A later refusal leaves the VM failed, and erases the stop cause that decides whether it starts with its node. */
    private boolean hostAllowsStart(Consumer<VmReply> reply) {
        Optional<VmReply> refusal = vm.services.host().policies().startRefusal(vm.name);
        refusal.ifPresent(reply);
        return refusal.isEmpty();
    }

    private boolean reserveVolumes(ResolvedSpec spec, Consumer<VmReply> reply) {
        String used = vm.services.volumes().reserve(vm.name, spec.extras().volumes());
        if (!used.isEmpty()) {
            reply.accept(vm.conflict(used));
        }
        return used.isEmpty();
    }

    /** Stops the VM at once. A held guest has no command to kill, and first flushes the files that were copied into it. */
    public void kill(StopCause cause, Consumer<VmReply> reply) {
        boolean flushes = isHeld() && vm.state() == VmState.RUNNING && cause.kind() == StopCause.Kind.REQUEST;
        stop(flushes ? new VmEvent.EndRequested(0) : new VmEvent.StopRequested(), Need.NOTHING, cause, reply);
    }

    /** See {@link HostActor.Verb#END}. A null {@code timeS} selects the VM's own grace period. */
    public void stopGracefully(Integer timeS, StopCause cause, Consumer<VmReply> reply) {
        stop(
                new VmEvent.EndRequested(timeS),
                timeS != null || canShutDown() ? Need.SHUTDOWN : Need.NOTHING,
                cause,
                reply);
    }

    private void stop(VmEvent event, Need need, StopCause cause, Consumer<VmReply> reply) {
        boolean graceful = event instanceof VmEvent.EndRequested;
        Consumer<VmReply> once = once(reply);
        if (vm.state() == VmState.STARTING) {
            transitions().stopAfterStart(cause);
            vm.services.host().stopAwaitingBoot(vm.name);
            if (!graceful) {
                vm.after(CANCELLED_START_WAIT, () -> {
                    if (vm.state() == VmState.STARTING) {
                        once.accept(VmReply.done(vm.name));
                    }
                });
            }
        }
        // The move of a stopped VM has no guest to wait for, so any stop cancels it.
        boolean moves = vm.state().rests() && vm.queue.has(OperationKind.MIGRATE_OUT::equals);
        submit(
                Operation.instant(
                        graceful && !moves ? OperationKind.STOP : OperationKind.KILL, once, () -> transitions()
                                .stop(event, cause, once)),
                need);
    }

    /** Shuts the guest down, unless the VM is stopped already. */
    void stopForMove(StopCause cause, Consumer<VmReply> reply) {
        if (vm.state().rests()) {
            reply.accept(VmReply.done(vm.name));
        } else if (allowsMove(reply)) {
            stopGracefully(vm.runningMachine().isPresent() && !hasAgent() ? MOVE_POWER_OFF_S : null, cause, reply);
        }
    }

    /** Only a removal that the cluster insists on cancels a migration: {@code rm} without --force must fail. */
    public void remove(StopCause cause, Consumer<VmReply> reply) {
        Consumer<VmReply> once = once(reply);
        Runnable removal = () -> {
            if (vm.state() == VmState.GONE) {
                transitions().join(once);
            } else {
                transitions().apply(new VmEvent.RemoveRequested(), once);
            }
        };
        if (vm.state() == VmState.OUTGOING && cause.kind() != StopCause.Kind.UNWANTED) {
            removal.run();
            return;
        }
        if (vm.state() == VmState.STARTING) {
            once.accept(VmReply.done(vm.name)); // A start can take long, and the removal is certain to follow it.
            vm.services.host().stopAwaitingBoot(vm.name);
        }
        vm.queue.submit(Operation.instant(OperationKind.REMOVE, once, removal));
    }

    private static Consumer<VmReply> once(Consumer<VmReply> reply) {
        CompletableFuture<VmReply> first = new CompletableFuture<>();
        var unused = first.thenAccept(reply);
        return first::complete;
    }

    private boolean hasAgent() {
        return vm.spec().linux() != null;
    }

    private boolean canShutDown() {
        return ShutDownGuest.isSupported(vm.spec());
    }

    /** Asks the guest to shut down, through its agent or its power button. The reply does not wait for the shutdown. */
    public void shutDown(HostActor.LifecycleRequest request) {
        boolean button = request.verb() == HostActor.Verb.POWER_BUTTON;
        // Behind a sleep that waits for a snapshot, a forced removal would run out of time to flush the volumes.
        boolean suspending = vm.state() != VmState.STARTING && vm.queue.has(OperationKind::suspendsOrResumes);
        submit(
                Operation.instant(
                        suspending ? OperationKind.STOP : OperationKind.ACCESS,
                        request.replyTo()::tell,
                        () -> askGuest(request, button)),
                button || canShutDown() ? Need.SHUTDOWN : Need.NOTHING);
    }

    private void askGuest(HostActor.LifecycleRequest request, boolean button) {
        RemoteMachine machine = vm.runningMachine().orElse(null);
        if (vm.state() == VmState.OUTGOING || vm.state() == VmState.INCOMING) {
            request.replyTo()
                    .tell(vm.conflict("cannot shut down VM " + vm.name
                            + ": it is migrating. Try again when the migration has finished"));
            return;
        }
        if (vm.state() == VmState.SLEEPING && (button || canShutDown())) {
            // The guest cannot resume on this host.
            kill(request.cause(), request.replyTo()::tell);
            return;
        }
        if (button && machine == null) {
            request.replyTo()
                    .tell(vm.conflict("cannot press the power button of VM " + vm.name + ": it is not running"));
            return;
        }
        if (machine != null) {
            // First, since the guest may power off before the request returns.
            transitions().shutdownRequested(Objects.requireNonNullElse(request.patienceS(), 0), request.cause());
        }
        CompletionStage<Void> asked = button
                ? machine.pressPowerButton()
                : ShutDownGuest.ask(
                        vm.services.guests().agents(),
                        vm.name,
                        request.patienceS(),
                        ShutDownGuest.usesPowerButton(vm.spec()) ? machine : null);
        asked.whenComplete((done, failure) -> {
            if (failure != null && machine != null) {
                vm.self.tell(new VmCommand.Run(transitions()::shutdownRefused));
            }
            request.replyTo()
                    .tell(
                            failure == null
                                    ? VmReply.done(vm.name)
                                    : VmReply.failed(vm.name, ErrorCode.REFUSED, Causes.text(failure)));
        });
    }

    public void reset(ResetVm request) {
        Consumer<VmReply> reply = request.replyTo()::tell;
        vm.queue.submit(Operation.lasting(OperationKind.RESTORE, reply, operation -> {
            if (!vm.state().rests()) {
                vm.queue.finish(operation);
                reply.accept(vm.conflict("it is " + vm.state().label()));
                return;
            }
            vm.finishAfter(
                    operation,
                    transitions().reset(request.spec(), request.cause()),
                    (done, failure) -> reply.accept(
                            failure == null
                                    ? VmReply.done(vm.name)
                                    : VmReply.failed(vm.name, ErrorCode.INTERNAL, operation.explain(failure))));
        }));
    }

    /** See {@link HostActor.RunAs}. */
    public void runAs(SpecRequest request, Consumer<VmReply> reply) {
        boolean settled = !vm.queue.has(kind -> kind.stopsVm()
                || kind == OperationKind.CHANGE
                || kind == OperationKind.RESTART
                || kind == OperationKind.RESTORE);
        if (settled && request.isMet(vm.spec()) && vm.state() == VmState.STARTING) {
            transitions().join(reply);
        } else if (settled && isMet(request)) {
            reply.accept(VmReply.done(vm.name));
        } else {
            OperationKind kind = request.freshDisks() ? OperationKind.RESTORE : OperationKind.RESTART;
            vm.queue.submit(new SleepOperations(vm)
                    .withGuest(
                            Operation.lasting(kind, reply, operation -> restart(operation, request, reply)),
                            () -> canShutDown() && !isMet(request) && request.stopsGracefully(vm.spec())
                                    ? Need.SHUTDOWN
                                    : Need.NOTHING));
        }
    }

    private boolean isMet(SpecRequest request) {
        return request.isMet(vm.spec())
                && (vm.state() == VmState.RUNNING
                        || vm.state() == VmState.OUTGOING
                        || vm.state().isSuspended());
    }

    private void restart(Operation operation, SpecRequest request, Consumer<VmReply> reply) {
        CompletableFuture<VmReply> result = new CompletableFuture<>();
        vm.finishAfter(operation, result, (outcome, never) -> {
            vm.services.volumes().unreserve(vm.name);
            reply.accept(outcome);
        });
        if (isMet(request)) {
            result.complete(VmReply.done(vm.name));
        } else if (hostAllowsStart(result::complete) && reserveVolumes(request.spec(), result::complete)) {
            transitions().restart(request, result::complete);
            operation.onCancel(() -> {
                if (transitions().cancelRestart()) {
                    result.complete(vm.conflict(
                            "VM " + vm.name + " was stopped or removed before the change could be applied"));
                }
            });
        }
    }
}
