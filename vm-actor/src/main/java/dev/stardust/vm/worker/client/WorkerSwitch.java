package dev.stardust.vm.worker.client;

import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.Devices;
import dev.stardust.vm.worker.protocol.MachineInfo;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Replaces the worker behind a VM's {@link RemoteMachine}. From {@link #hold} until {@link #close}, other requests to
 * the machine wait, and its events are not reported. Methods block.
 */
public final class WorkerSwitch implements AutoCloseable {
    private static final long EXIT_TIMEOUT_S = 30;

    private final Workers workers;
    private final CreateMachine spec;

    /** The proxy that the rest of the node uses; null if the VM has no machine. */
    private final RemoteMachine shared;

    /** A direct proxy for the machine that exists now, or null. */
    private RemoteMachine current;

    /** A worker that has no machine yet, or null. */
    private WorkerSlot target;

    private String problem = "its worker process exited";

    public WorkerSwitch(Workers workers, CreateMachine spec) {
        this.workers = workers;
        this.spec = spec;
        shared = workers.machines.get(spec.vm());
        current = shared == null ? null : shared.direct();
    }

    /** Returns the VM's machine, which accepts requests during the switch. */
    public Optional<RemoteMachine> current() {
        return Optional.ofNullable(current);
    }

    /** Whether the node is shutting down. */
    public boolean isInterrupted() {
        return workers.closing;
    }

    /** Starts a dedicated worker that is also confined for the devices of {@code next}, and returns its id. */
    public String startWorker(CreateMachine next, Supplier<CompletionStage<?>> permit) {
        discardTarget();
        Devices devices = new Devices(
                both(spec.devices().nics(), next.devices().nics()),
                next.devices().folders(),
                spec.devices().others());
        CreateMachine all = CreateMachine.builder()
                .vm(spec.vm())
                .epoch(spec.epoch())
                .memoryMib(spec.memoryMib())
                .cpus(spec.cpus())
                .serialLog(spec.serialLog())
                .disks(both(spec.disks(), next.disks()))
                .devices(devices)
                .qemu(spec.qemu())
                .persistent(spec.persistent())
                .layout(spec.layout())
                .window(next.window())
                .build();
        target = workers.call(() -> workers.choice.spawnDedicated(WorkerUse.dedicated(all, permit != null, true)))
                .join();
        workers.permitted(target, permit).join();
        return target.handle.id();
    }

    private static <T> List<T> both(List<T> first, List<T> second) {
        return Stream.concat(first.stream(), second.stream()).toList();
    }

    public void hold() {
        if (shared != null) {
            shared.startMove();
        }
    }

    /** Destroys the current machine, if there is one. A dedicated worker is killed, which ends its access. */
    public void destroyCurrent() {
        if (current == null) {
            return;
        }
        WorkerSlot slot = slot(current.workerId());
        if (slot != null) {
            try {
                slot.handle
                        .request(Protocol.DESTROY, new Protocol.Vm(spec.vm(), spec.epoch()))
                        .join();
            } catch (CompletionException e) {
                if (!slot.strict
                        && slot.handle.process().isAlive()
                        && WorkerException.of(e).code() != WorkerException.Code.NO_SUCH_VM) {
                    throw e;
                }
                if (slot.strict) {
                    killAndWait(slot.handle.id());
                }
            }
            run(() -> {
                slot.machines.remove(spec.vm());
                if (slot.strict) {
                    kill(slot);
                } else {
                    workers.choice.shutDownIfIdle(slot);
                }
            });
        }
        current = null;
    }

    /** Kills a dedicated worker, if it still exists, and waits until it has released its files. */
    public void killAndWait(String worker) {
        WorkerSlot slot = slot(worker);
        if (slot != null) {
            run(() -> kill(slot));
            slot.gone.copy().orTimeout(EXIT_TIMEOUT_S, TimeUnit.SECONDS).join();
        }
    }

    private static void kill(WorkerSlot slot) {
        slot.ending = true;
        slot.killed = true;
        slot.handle.process().kill();
    }

    /** Creates the machine in the worker from {@link #startWorker}. It becomes the current machine. */
    public RemoteMachine create() {
        target.handle.request(Protocol.CREATE, spec).join();
        run(() -> {
            target.creating.remove(spec.vm());
            target.machines.put(spec.vm(), info(Phase.CREATED, ""));
        });
        current = new RemoteMachine(workers, target.handle, spec.vm(), spec.epoch(), spec.tag());
        target = null;
        return current;
    }

    /** Destroys the machine. The VM is reported as lost for this reason. */
    public void abandon(String reason) {
        problem = reason;
        destroyCurrent();
    }

    private void discardTarget() {
        if (target != null) {
            killAndWait(target.handle.id());
            target = null;
        }
    }

    /** Makes the current machine the VM's machine, and reports its state or its loss. */
    @Override
    public void close() {
        if (!isInterrupted()) {
            if (shared == null || shared.isMoving()) {
                run(this::publish);
            }
            discardTarget();
        }
    }

    private void publish() {
        WorkerSlot slot = current == null ? null : workers.slots.get(current.workerId());
        MachineInfo info = slot == null ? null : slot.machines.get(spec.vm());
        if (shared != null) {
            shared.finishMove(info == null ? shared : current);
        }
        if (info == null) {
            workers.machines.remove(spec.vm());
            workers.listener.machineLost(info(Phase.FAILED, problem));
        } else {
            workers.register(slot, info);
            workers.listener.machineChanged(info);
        }
    }

    private MachineInfo info(Phase phase, String reason) {
        return new MachineInfo(spec.vm(), spec.epoch(), spec.tag(), phase, reason);
    }

    private WorkerSlot slot(String worker) {
        return workers.call(() -> CompletableFuture.completedStage(workers.slots.get(worker)))
                .join();
    }

    private void run(Runnable step) {
        workers.call(() -> {
                    step.run();
                    return CompletableFuture.completedStage(null);
                })
                .join();
    }
}
