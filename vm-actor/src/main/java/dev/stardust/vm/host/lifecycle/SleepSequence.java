package dev.stardust.vm.host.lifecycle;

import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.vm.host.ReasonCode;
import dev.stardust.vm.host.SleepRequest.Reason;
import dev.stardust.vm.host.VmEvent;
import dev.stardust.vm.host.VmRecord;
import dev.stardust.vm.host.VmReply;
import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.service.GuestHandler;
import dev.stardust.vm.host.service.LocalVmHost;
import dev.stardust.vm.host.service.VmHook;
import dev.stardust.vm.machine.StateRefusedException;
import dev.stardust.vm.snapshot.sleep.Hibernation;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The steps that pause one VM, put it to sleep or resume it. They act on its machine and its state, inside its {@link VmHook}s. Methods block,
 * and give up between two steps if their operation is cancelled.
 */
public record SleepSequence(
        String name, ActorRef<VmCommand> actor, LocalVmHost host, GuestHandler guests, Operation operation) {
    private static final Logger LOG = LoggerFactory.getLogger(SleepSequence.class);

    private static final long ACTOR_TIMEOUT_S = 120;

    /** Returns why a VM can never sleep, or empty. */
    public static Optional<String> obstacle(LocalVmHost host, ResolvedSpec vm) {
        if (!HostSystem.IS_LINUX) {
            return Optional.of(HostSystem.needsLinux("saving a guest's memory"));
        }
        return SaveRestrictions.whySleepless(host.made(vm));
    }

    void pause(Reason why) throws IOException {
        VmRecord vm = suspendable();
        if (!host.made(vm.spec()).hypervisor().has(Capability.PAUSE)) {
            throw new IOException("its runtime does not support that. Run 'stardust stop " + name + "'");
        }
        if (vm.state() == VmState.PAUSED) {
            apply(
                    why.waitsForMemory()
                            ? new VmEvent.Paused(vm.reason(), vm.reasonCode())
                            : new VmEvent.Paused(why.text(), why.code()));
            return;
        }
        host.hooks().suspend(suspension(vm), () -> {
            operation.checkCancelled();
            try {
                // The record comes first, so that a restarted node never finds a paused guest that should run.
                apply(new VmEvent.Paused(why.text(), why.code()));
                Hibernation.pause(machine());
            } catch (IOException | RuntimeException e) {
                this.<VmReply>ask(reply -> new VmCommand.Apply(new VmEvent.Resumed(), reply));
                throw e;
            }
        });
    }

    void unpause() throws IOException {
        VmRecord vm = require(VmState.PAUSED, VmState.RUNNING);
        if (vm.state() == VmState.PAUSED) {
            machine().resume().toCompletableFuture().join();
            host.hooks().resume(suspension(vm), () -> apply(new VmEvent.Resumed()));
        }
    }

    /** The host never overrides a user's request, and cuts connections only when it is short of memory. */
    void sleep(Reason why, boolean byUser) throws IOException {
        if (record().state() == VmState.SLEEPING) {
            if (byUser) {
                apply(new VmEvent.FellAsleep(why.text(), why.code()));
            }
            return;
        }
        VmRecord vm = suspendable();
        if (!byUser && vm.state() == VmState.PAUSED && !waitsForMemory(vm)) {
            throw conflict("a user has paused it");
        }
        boolean onlyIfIdle = !byUser && !why.waitsForMemory();
        Optional<String> obstacle = obstacle(host, vm.spec());
        if (obstacle.isPresent()) {
            throw new IOException(obstacle.get());
        }
        RemoteMachine machine = machine();
        VmHook.Suspension suspension = new VmHook.Suspension(vm, true, onlyIfIdle, guests, operation);
        host.hooks().suspend(suspension, () -> {
            try {
                operation.checkCancelled();
                hibernation().begin(vm.spec(), machine);
                host.hooks().sleep(suspension, () -> {
                    operation.checkCancelled();
                    hibernation().save(host.placed(vm, null), machine);
                    apply(new VmEvent.FellAsleep(why.text(), why.code()));
                });
            } catch (IOException | RuntimeException e) {
                cancel(vm, machine);
                throw e;
            }
        });
        hibernation().settle(vm.spec());
    }

    private VmHook.Suspension suspension(VmRecord vm) {
        return new VmHook.Suspension(vm, false, false, guests, operation);
    }

    private void cancel(VmRecord vm, RemoteMachine machine) {
        try {
            if (hibernation().image(name).exists() && record().state() != VmState.SLEEPING) {
                hibernation().cancel(host.placed(vm, null), machine, vm.state() == VmState.PAUSED);
            }
        } catch (IOException | RuntimeException e) {
            LOG.warn("cannot continue VM {} after it has failed to sleep: {}", name, Causes.text(e));
        }
    }

    private static boolean waitsForMemory(VmRecord vm) {
        return vm.state() == VmState.PAUSED && vm.reasonCode() == ReasonCode.WAITING_FOR_MEMORY;
    }

    void wake() throws IOException {
        if (waitsForMemory(record())) {
            operation.unlessCancelled(host.drivers().admitWake(record().spec())).join();
            unpause();
        }
        VmRecord vm = require(VmState.SLEEPING, VmState.RUNNING, VmState.OUTGOING);
        if (vm.state() != VmState.SLEEPING) {
            return;
        }
        RemoteMachine machine;
        try {
            operation.unlessCancelled(host.drivers().admitWake(vm.spec())).join();
            machine = hibernation().wake(host.placed(vm, null), source -> host.start(vm, source));
        } catch (IOException | RuntimeException e) {
            operation.checkCancelled();
            throw notWoken(vm, e);
        }
        try {
            host.hooks().resume(suspension(vm), () -> this.<VmReply>ask(reply -> new VmCommand.Woke(machine, reply))
                    .orThrow());
        } finally {
            hibernation().awake(name);
        }
    }

    /** Wakes a VM for its shutdown. Returns false if this host can never resume it, so that it must stop without one. */
    boolean wakeToShutDown() throws IOException {
        try {
            wake();
            return true;
        } catch (IOException e) {
            if (!isIncompatibleCpu(e)) {
                throw e;
            }
            LOG.warn("VM {} stops without a shutdown: {}", name, Causes.text(e.getCause()));
            return false;
        }
    }

    private static boolean isIncompatibleCpu(Throwable failure) {
        return failure != null
                && ((failure instanceof WorkerException e && e.code() == WorkerException.Code.INCOMPATIBLE_CPU)
                        || isIncompatibleCpu(failure.getCause()));
    }

    private IOException notWoken(VmRecord vm, Exception cause) {
        String why = Causes.text(cause) + ". " + wakeAdvice(cause);
        host.hooks().wakeFailed(name, guests, why);
        if (!hibernation().image(vm.name()).isValid()) {
            actor.tell(new VmCommand.Apply(
                    new VmEvent.StartFailed("it could not wake: " + Causes.text(cause)), reply -> {}));
        }
        return new IOException(why, cause);
    }

    /** Suggests discarding the memory only if the memory itself may be the cause. */
    private String wakeAdvice(Exception cause) {
        if (!hibernation().image(name).isValid()) {
            return "Its saved memory is lost. Run 'stardust start " + name + "' to boot it from its disks";
        }
        if (isIncompatibleCpu(cause)) {
            return "To discard its saved memory and boot it from its disks, run 'stardust restart " + name + "'";
        }
        return Causes.of(cause) instanceof StateRefusedException
                ? "Try again. If its saved memory is still rejected, discard it with 'stardust kill " + name + "'"
                : "Its saved memory is kept. Run 'stardust wake " + name + "' when the cause is fixed";
    }

    private Hibernation hibernation() {
        return host.services().hibernation();
    }

    private VmRecord suspendable() {
        VmRecord vm = require(VmState.RUNNING, VmState.PAUSED);
        Optional<String> busy =
                vm.stoppedIn() == null ? host.policies().keepsAwake(vm) : Optional.of("it is shutting down");
        if (busy.isPresent()) {
            throw conflict(busy.get());
        }
        return vm;
    }

    private VmRecord require(VmState... allowed) {
        VmRecord vm = record();
        if (List.of(allowed).contains(vm.state())) {
            return vm;
        }
        String advice =
                switch (vm.state()) {
                    case PAUSED -> "Run 'stardust unpause " + name + "'";
                    case SLEEPING -> "Run 'stardust wake " + name + "'";
                    case STOPPED, ENDED, FAILED -> "Run 'stardust start " + name + "'";
                    default -> "Try again shortly";
                };
        throw conflict("its state is " + vm.state().label() + ". " + advice);
    }

    private static ClusterException conflict(String why) {
        return new ClusterException(ErrorCode.CONFLICT, why);
    }

    private RemoteMachine machine() throws IOException {
        return host.machine(name).orElseThrow(() -> new IOException("its worker process has exited"));
    }

    private VmRecord record() {
        return ask(VmCommand.Inspect::new);
    }

    private void apply(VmEvent event) {
        this.<VmReply>ask(reply -> new VmCommand.Apply(event, reply)).orThrow();
    }

    private <T> T ask(Function<Consumer<T>, VmCommand> command) {
        CompletableFuture<T> reply = new CompletableFuture<>();
        actor.tell(command.apply(reply::complete));
        return reply.orTimeout(ACTOR_TIMEOUT_S, TimeUnit.SECONDS).join();
    }
}
