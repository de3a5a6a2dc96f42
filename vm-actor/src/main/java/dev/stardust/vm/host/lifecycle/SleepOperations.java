package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.host.HostActor;
import dev.stardust.vm.host.SleepRequest.Reason;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Queues the operations that pause a VM, put it to sleep and resume it. Runs on the thread of its {@link VmActor}.
 */
public record SleepOperations(VmContext vm) {
    /** What an operation needs from a guest that may be paused or asleep. */
    public enum Need {
        NOTHING,
        /** A sleeping VM wakes first. A VM that a user has paused refuses the operation. */
        RUNNING,
        /**
         * The guest resumes in order to shut down. If it cannot, the operation fails: its memory may hold unwritten
         * data. If the host's CPU no longer fits the guest, no retry can help, and the operation runs without it.
         */
        SHUTDOWN
    }

    private static final String UNPAUSE = "unpause VM %s";
    private static final String WAKE = "wake VM %s";
    private static final String SLEEP = "put VM %s to sleep";

    private interface Steps {
        void run(SleepSequence vm) throws IOException;
    }

    public void pause(Reason why, Consumer<VmReply> reply) {
        vm.queue.submit(operation(OperationKind.PAUSE, "pause VM %s", steps -> steps.pause(why), reply));
    }

    public void sleep(Reason why, boolean byUser, Consumer<VmReply> reply) {
        vm.queue.submit(operation(OperationKind.SLEEP, SLEEP, steps -> steps.sleep(why, byUser), reply));
    }

    public void sleepIfFree(String why, Consumer<VmReply> reply) {
        vm.queue.submit(operation(OperationKind.SLEEP, SLEEP, steps -> steps.sleep(new Reason(why), false), reply)
                .inBackground());
    }

    public void unpause(Consumer<VmReply> reply) {
        resume(UNPAUSE, SleepSequence::unpause, reply);
    }

    public void wake(Consumer<VmReply> reply) {
        resume(WAKE, SleepSequence::wake, reply);
    }

    /** Wakes a sleeping VM, unless the reason has passed by the time of its turn. */
    public void wakeIf(BooleanSupplier needed, Consumer<VmReply> reply) {
        vm.queue.submit(Operation.lasting(OperationKind.WAKE, reply, operation -> {
            if (vm.state() == VmState.SLEEPING && needed.getAsBoolean()) {
                continueAsWake(operation, reply);
            } else {
                vm.queue.finish(operation);
            }
        }));
    }

    /** If there is nothing to resume, the steps only check the state, which depends only on starts and stops. */
    private void resume(String action, Steps steps, Consumer<VmReply> reply) {
        vm.queue.submit(
                vm.state().isSuspended() || vm.queue.has(OperationKind::suspendsOrResumes)
                        ? operation(OperationKind.WAKE, action, steps, reply)
                        : operation(OperationKind.QUERY, action, steps, reply).hide());
    }

    void continueAsWake(Operation operation, Consumer<VmReply> reply) {
        operation.become(OperationKind.WAKE);
        run(operation, WAKE, SleepSequence::wake, reply);
    }

    /** Makes an operation resume the guest first, if the VM is suspended when its turn comes. */
    Operation withGuest(Operation operation, Supplier<Need> need) {
        AtomicBoolean resumable = new AtomicBoolean(true);
        return operation.after(
                () -> vm.state().isSuspended() && resumable.get() ? resumeFor(operation, need.get(), resumable) : null);
    }

    private Operation resumeFor(Operation waiting, Need need, AtomicBoolean resumable) {
        Consumer<VmReply> reply = result -> {
            if (!result.ok()) {
                vm.queue.refuse(waiting, vm.conflict(result.message()));
            } else if (waiting.kind() == OperationKind.SNAPSHOT) {
                vm.parent.tell(new WokeForSnapshot(vm.name));
            }
        };
        if (need == Need.NOTHING) {
            return null;
        }
        if (need == Need.SHUTDOWN) {
            return vm.state() == VmState.PAUSED
                    ? operation(OperationKind.WAKE, UNPAUSE, SleepSequence::unpause, reply)
                    : operation(OperationKind.WAKE, WAKE, steps -> resumable.set(steps.wakeToShutDown()), reply);
        }
        return vm.transitions.view(null).pausedByUser()
                ? Operation.instant(
                        OperationKind.ACCESS, reply, () -> reply.accept(vm.conflict(VmStatusMessages.paused(vm.name))))
                : operation(OperationKind.WAKE, WAKE, SleepSequence::wake, reply);
    }

    private Operation operation(OperationKind kind, String action, Steps steps, Consumer<VmReply> reply) {
        return Operation.lasting(kind, reply, operation -> run(operation, action, steps, reply));
    }

    private void run(Operation operation, String action, Steps steps, Consumer<VmReply> reply) {
        SleepSequence sequence = new SleepSequence(vm.name, vm.self, vm.localHost(), vm.services.guests(), operation);
        if (operation.kind() == OperationKind.WAKE) {
            vm.transitions.postpone(null);
        }
        vm.finishAfter(
                operation,
                vm.runBlocking("sleep", () -> steps.run(sequence)),
                (done, failure) -> reply.accept(failure == null ? VmReply.done(vm.name) : failed(action, failure)));
    }

    private VmReply failed(String action, Throwable failure) {
        Throwable cause = Causes.of(failure);

        return VmReply.failed(
                vm.name,
                cause instanceof ClusterException e ? e.code() : ErrorCode.REFUSED,
                "cannot " + action.formatted(vm.name) + ": " + Causes.text(failure));
    }

    /** Sends {@code admitted} to the host's actor once the queue allows the operation and the guest meets the need. */
    public void admit(OperationKind kind, Need need, Consumer<VmReply> refusal, HostActor.Command admitted) {
        vm.queue.submit(withGuest(Operation.instant(kind, refusal, () -> vm.parent.tell(admitted)), () -> need));
    }
}
