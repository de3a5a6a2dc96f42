package dev.stardust.vm.worker.client;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.hypervisor.libc.DeadManTimer;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.MachineInfo;
import dev.stardust.vm.worker.protocol.MachineMarkers;
import dev.stardust.vm.worker.protocol.OrphanedQemus;
import dev.stardust.vm.worker.protocol.ProgramFiles;
import dev.stardust.vm.worker.protocol.Protocol;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Manages a node's worker processes, which run its VMs. Workers outlive the node process, and {@link #open} reconnects
 * to them and their machines. Thread-safe: one lane owns the state.
 */
public final class Workers implements AutoCloseable {
    private static final Logger log = LoggerFactory.getLogger(Workers.class);
    private static final Duration END_TIMEOUT = Duration.ofSeconds(30);
    private static final long IDLE_END_MS = 2_000;
    private static final Duration HANG_CHECK_INTERVAL = Duration.ofSeconds(1);

    final WorkerSettings settings;
    final WorkersListener listener;
    private final WorkerLauncher launcher;
    private final SecureRandom random = new SecureRandom();
    final Map<String, WorkerSlot> slots = new HashMap<>();
    final Map<String, RemoteMachine> machines = new ConcurrentHashMap<>();
    private final Lane loop = Background.dedicatedLane("workers");
    final WorkerFence fence = new WorkerFence();
    final WorkerChoice choice;
    final String build;

    volatile boolean closing;

    private Workers(WorkerSettings settings, WorkersListener listener, WorkerLauncher launcher) {
        this.settings = settings;
        this.listener = listener;
        this.launcher = launcher;
        choice = new WorkerChoice(this, settings, loop);
        build = ProgramFiles.digest(settings.classPath());
    }

    /**
     * Reconnects to the existing workers. Completes when each has responded, refused or been found dead. By then the
     * machines of dead workers have been reported as lost and their directories removed.
     */
    public static CompletionStage<Workers> open(WorkerSettings settings, WorkersListener listener) {
        return open(settings, listener, WorkerLauncher.processes());
    }

    /** Like {@link #open(WorkerSettings, WorkersListener)}, but starts new workers with {@code launcher}. */
    public static CompletionStage<Workers> open(
            WorkerSettings settings, WorkersListener listener, WorkerLauncher launcher) {
        Workers workers = new Workers(settings, listener, launcher);
        return workers.call(workers::scan).thenApply(done -> workers);
    }

    /**
     * Creates a machine in a worker with free capacity, or in a new worker.
     *
     * @param strict whether the VM needs a dedicated worker
     */
    public CompletionStage<RemoteMachine> create(CreateMachine spec, boolean strict) {
        return create(spec, strict, null);
    }

    /**
     * Creates a machine, in a fenced worker if {@code permit} is not null.
     *
     * @param permit called once the worker's fence is armed; it must fail if the VM may not run on this host
     */
    public CompletionStage<RemoteMachine> create(
            CreateMachine spec, boolean strict, Supplier<CompletionStage<?>> permit) {
        return create(spec, strict, "", permit);
    }

    /** Creates a machine that shares a worker only with VMs of the same group. */
    public CompletionStage<RemoteMachine> create(
            CreateMachine spec, boolean strict, String group, Supplier<CompletionStage<?>> permit) {
        return make(Protocol.CREATE, spec, strict, group, permit);
    }

    /** Like {@link #create}, but also starts the machine. A single request saves a round trip. */
    public CompletionStage<RemoteMachine> start(CreateMachine spec, boolean strict) {
        return start(spec, strict, null);
    }

    /** Creates and starts a machine, with a permit as for {@link #create}. */
    public CompletionStage<RemoteMachine> start(
            CreateMachine spec, boolean strict, Supplier<CompletionStage<?>> permit) {
        return start(spec, strict, "", permit);
    }

    /** Creates and starts a machine of a group. */
    public CompletionStage<RemoteMachine> start(
            CreateMachine spec, boolean strict, String group, Supplier<CompletionStage<?>> permit) {
        return make(Protocol.START, spec, strict, group, permit);
    }

    /**
     * Sets the {@link DeadManTimer} time at which the kernel kills fenced workers. Completes when all have acknowledged
     * it.
     */
    public CompletionStage<Void> fence(long atNs) {
        return call(() -> fence.move(
                atNs,
                slots.values().stream()
                        .filter(slot -> slot.fenced && !slot.waitsForVm && (slot.found || slot.ready.isDone()))
                        .map(slot -> slot.handle)));
    }

    private CompletionStage<RemoteMachine> make(
            String op, CreateMachine spec, boolean strict, String group, Supplier<CompletionStage<?>> permit) {
        return call(() -> {
            if (machines.containsKey(spec.vm())) {
                throw new WorkerException(
                        WorkerException.Code.CONFLICT, "VM " + spec.vm() + " is already running on this host");
            }
            return choice.assign(spec, strict, group, permit != null).thenCompose(slot -> permitted(slot, permit)
                    .thenCompose(ready -> slot.handle.request(op, spec))
                    .exceptionallyCompose(failure ->
                            choice.release(spec.vm(), slot).thenCompose(done -> CompletableFuture.failedStage(failure)))
                    .handleAsync(
                            (reply, failure) -> created(
                                    slot,
                                    new MachineInfo(spec.vm(), spec.epoch(), spec.tag(), Phase.CREATED, ""),
                                    failure),
                            loop));
        });
    }

    /** Reassigns a paused machine to another VM. Its files keep their paths. {@code machine} is invalid afterwards. */
    public CompletionStage<RemoteMachine> rename(RemoteMachine machine, String vm, long epoch) {
        return call(() -> {
            WorkerSlot slot = slots.get(machine.workerId());
            if (slot == null || machines.containsKey(vm)) {
                throw new WorkerException(
                        WorkerException.Code.CONFLICT,
                        "cannot rename " + machine.name() + " to VM " + vm
                                + ": its worker has exited or the name is in use");
            }
            slot.creating.add(vm);
            return slot.handle
                    .request(Protocol.RENAME, new Protocol.Rename(machine.name(), machine.epoch(), vm, epoch))
                    .handleAsync(
                            (reply, failure) -> {
                                if (failure == null) {
                                    machines.remove(machine.name());
                                    slot.machines.remove(machine.name());
                                }
                                return created(slot, new MachineInfo(vm, epoch, "", Phase.PAUSED, ""), failure);
                            },
                            loop);
        });
    }

    /** The machine of that VM, if it runs on this host. */
    public Optional<RemoteMachine> machine(String vm) {
        return Optional.ofNullable(machines.get(vm));
    }

    /** Returns why new workers are not confined, as a clause about this host; empty if they are. */
    public Optional<String> whyUnconfined() {
        return settings.whyUnconfined();
    }

    /** All machines on this host. */
    public List<RemoteMachine> machines() {
        return List.copyOf(machines.values());
    }

    /** Measures the memory of the node, its workers and their VMs. Takes a few milliseconds per GiB. */
    public CompletionStage<HostMemory> memory() {
        return CompletableFuture.supplyAsync(
                        () -> slots.values().stream()
                                .map(slot -> slot.handle.process().pid())
                                .toList(),
                        loop)
                .thenApplyAsync(HostMemory::of);
    }

    /** Completes when all workers that may have a VM have the data key. */
    public CompletionStage<Void> awaitDataKey() {
        return call(() -> CompletableFuture.allOf(slots.values().stream()
                .filter(slot -> slot.found && slot.load() > 0)
                .map(slot -> slot.handle.keySent())
                .toArray(CompletableFuture[]::new)));
    }

    /** Returns the disks of a worker's VMs, or empty if it has exited. */
    CompletionStage<Optional<WorkerDisks>> disksOf(String worker) {
        return CompletableFuture.supplyAsync(
                () -> Optional.ofNullable(slots.get(worker)).map(WorkerDisks::new), loop);
    }

    /** Names of the VMs whose machines are on this host. */
    public Set<String> vms() {
        return Set.copyOf(machines.keySet());
    }

    /** Disconnects from the workers, which keep running their VMs. Idle workers are shut down. */
    @Override
    public void close() {
        try {
            shutdown(false).toCompletableFuture().get(IDLE_END_MS, TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException e) {
            log.info("an idle worker did not shut down: {}", e.toString());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        loop.execute(() -> {
            slots.values().forEach(slot -> slot.handle.close());
            choice.close();
            loop.shutdown();
        });
    }

    /**
     * Shuts down idle workers, and with {@code force} all workers and their VMs. Completes when their processes have
     * exited. A worker that does not exit in time is killed.
     */
    public CompletionStage<Void> shutdown(boolean force) {
        loop.execute(() -> {
            closing = true;
            choice.spares.close();
        });
        return call(() -> CompletableFuture.allOf(List.copyOf(slots.values()).stream()
                .filter(slot -> force || slot.load() == 0)
                .map(slot -> shutDownWorker(slot, force))
                .toArray(CompletableFuture[]::new)));
    }

    /**
     * Records that a VM's dedicated worker may be blocked on lazily loaded pages, which the worker cannot report
     * itself.
     *
     * @param why the reason shown to the user; empty once the wait is over
     */
    public void mayHang(String vm, String why) {
        loop.execute(() -> machine(vm).filter(machine -> !machine.isMoving()).ifPresent(machine -> {
            WorkerSlot slot = slots.get(machine.workerId());
            slot.mayHang = slot.strict && !why.isEmpty();
            if (slot.machines.get(vm).phase() == Phase.RUNNING) {
                listener.machineChanged(new MachineInfo(vm, machine.epoch(), machine.tag(), Phase.RUNNING, why));
            }
        }));
    }

    /** Reports a VM's machine as failed, for a fault that its worker cannot see. */
    public void fail(String vm, String reason) {
        loop.execute(() -> machine(vm)
                .ifPresent(machine -> listener.machineChanged(
                        new MachineInfo(vm, machine.epoch(), machine.tag(), Phase.FAILED, reason))));
    }

    /** Waits for a destroy request. A dedicated worker that is blocked on pages is killed instead. */
    CompletionStage<Void> destroying(RemoteMachine machine, CompletableFuture<Void> asked) {
        return call(() -> {
                    WorkerSlot slot = slots.get(machine.workerId());
                    if (slot == null || !slot.strict) {
                        return asked;
                    }
                    killIfItHangs(slot, asked);
                    return asked.exceptionallyComposeAsync(failure -> slot.killed ? slot.gone : asked, loop);
                })
                .exceptionallyCompose(failure ->
                        forgetIfGone(machine, failure).thenCompose(checked -> CompletableFuture.failedStage(failure)))
                .thenCompose(done -> destroyed(machine));
    }

    /** A worker drops a machine whose disks failed while it was destroyed. */
    private CompletionStage<?> forgetIfGone(RemoteMachine machine, Throwable failure) {
        return !RemoteMachine.hasCode(failure, WorkerException.Code.MACHINE)
                ? CompletableFuture.completedStage(null)
                : machine.status()
                        .handle((status, gone) -> gone)
                        .thenCompose(
                                gone -> gone != null && RemoteMachine.hasCode(gone, WorkerException.Code.NO_SUCH_VM)
                                        ? destroyed(machine)
                                        : CompletableFuture.completedStage(null));
    }

    private void killIfItHangs(WorkerSlot slot, CompletableFuture<Void> asked) {
        loop.after(HANG_CHECK_INTERVAL.toMillis(), () -> {
            if (!asked.isDone() && slot.mayHang) {
                slot.ending = true;
                slot.killed = true;
                slot.handle.process().kill();
            } else if (!asked.isDone()) {
                killIfItHangs(slot, asked);
            }
        });
    }

    private CompletionStage<Void> destroyed(RemoteMachine machine) {
        return call(() -> machine.equals(machines.get(machine.name()))
                        ? choice.release(machine.name(), slots.get(machine.workerId()))
                        : CompletableFuture.completedFuture(null))
                .thenCompose(released -> forget(machine));
    }

    private CompletionStage<Void> forget(RemoteMachine machine) {
        return call(() -> {
            WorkerSlot slot = slots.get(machine.workerId());
            if (slot != null && machines.remove(machine.name(), machine)) {
                slot.machines.remove(machine.name());
                choice.shutDownIfIdle(slot);
            }
            return CompletableFuture.completedFuture(null);
        });
    }

    /** Runs a step on the lane. An exception fails the stage. */
    <T> CompletableFuture<T> call(Supplier<CompletionStage<T>> step) {
        return CompletableFuture.supplyAsync(step, loop).thenCompose(stage -> stage);
    }

    private CompletableFuture<Void> scan() {
        List<CompletableFuture<Void>> found = new ArrayList<>();
        if (Files.isDirectory(settings.workersDir())) {
            try (Stream<Path> folders = Files.list(settings.workersDir())) {
                for (Path directory : folders.filter(Files::isDirectory).toList()) {
                    found.add(adopt(directory));
                }
                choice.adopted();
            } catch (IOException e) {
                throw new WorkerException(
                        WorkerException.Code.INTERNAL, "cannot look for running workers: " + e.getMessage(), e);
            }
        }
        return CompletableFuture.allOf(found.toArray(CompletableFuture[]::new));
    }

    private CompletableFuture<Void> adopt(Path directory) {
        Optional<RunningWorker> process = launcher.find(directory);
        WorkerProcess.movedFrom(directory).ifPresent(before -> {
            throw new WorkerException(
                    WorkerException.Code.CONFLICT,
                    "the data directory was moved while VMs still run from its old path " + before
                            + ": move it back, and stop the VMs before you move it again");
        });
        if (process.isEmpty()) {
            cleanUpDeadWorker(directory, "the worker process died", false);
            return CompletableFuture.completedFuture(null);
        }
        WorkerSlot slot = add(directory, process.orElseThrow());
        slot.found = true;
        try {
            // Register the VMs before the worker responds, so that none is started twice if it never does.
            for (MachineMarkers.Held held : MachineMarkers.left(directory)) {
                register(slot, new MachineInfo(held.vm(), held.epoch(), "", Phase.RUNNING, ""));
            }
        } catch (IOException e) {
            log.warn("cannot read the list of VMs in the worker directory {}: {}", directory, e.getMessage());
        }
        expectReady(slot, () -> {});
        return CompletableFuture.anyOf(slot.ready.exceptionally(failure -> null), slot.gone)
                .thenApply(done -> null);
    }

    private WorkerSlot add(Path directory, RunningWorker worker) {
        WorkerSlot slot = new WorkerSlot(directory.getFileName().toString());
        slot.handle = new WorkerHandle(directory, settings, loop, new SlotObserver(this, slot), worker);
        slots.put(slot.handle.id(), slot);
        slot.handle.connect();
        return slot;
    }

    /** Starts a shared worker for an expected VM, unless one has capacity. */
    public void preStartShared(boolean qemu, boolean fenced, String group) {
        loop.execute(() -> {
            if (!closing) {
                choice.preStart(WorkerUse.shared(qemu, fenced), group);
            }
        });
    }

    /** Starts a spare worker for an expected VM that needs a dedicated worker, unless the host has one. */
    public void expectDedicated(SpareKind kind) {
        changeSpares(spares -> spares.expect(kind));
    }

    /** Sets the kinds of spare workers that this host keeps without a recent start, the most important first. */
    public void keepSpares(List<SpareKind> kinds) {
        changeSpares(spares -> spares.keep(kinds));
    }

    /** Frees the memory of the spare workers, and starts none for a while. */
    public void dropSpares() {
        changeSpares(SpareWorkers::drop);
    }

    private void changeSpares(Consumer<SpareWorkers> change) {
        if (startsProcesses()) {
            loop.offer(() -> change.accept(choice.spares));
        }
    }

    /** A worker in the node's own process needs no time to start, and so no spare. */
    public boolean startsProcesses() {
        return launcher.startsProcesses();
    }

    private void expectReady(WorkerSlot slot, Runnable otherwise) {
        loop.after(settings.startTimeout().toMillis(), () -> {
            if (slot.ready.completeExceptionally(new WorkerException(
                    WorkerException.Code.TIMEOUT,
                    "worker " + slot.handle.id() + " did not answer within "
                            + settings.startTimeout().toSeconds() + " s; the end of its log: "
                            + WorkerProcess.logTail(slot.handle.directory())))) {
                otherwise.run();
            }
        });
    }

    WorkerSlot spawn(WorkerUse use) {
        byte[] id = new byte[4];
        random.nextBytes(id);
        Path directory =
                settings.workersDir().resolve(use.prefix() + HexFormat.of().formatHex(id));
        try {
            WorkerSlot slot = add(directory, launch(directory, use));
            expectReady(slot, () -> {
                slot.ending = true;
                slot.handle.process().kill();
            });
            return slot;
        } catch (IOException e) {
            throw new WorkerException(WorkerException.Code.INTERNAL, e.getMessage(), e);
        }
    }

    private RunningWorker launch(Path directory, WorkerUse use) throws IOException {
        WorkerAccess.record(directory, use);
        if (Files.isDirectory(DataLayout.ram(settings.workersDir().getParent()))) {
            Files.createDirectories(DataLayout.workerRam(directory));
        }
        try {
            return launcher.start(settings, directory, use);
        } catch (IOException e) {
            choice.forget(directory);
            throw e;
        }
    }

    private RemoteMachine created(WorkerSlot slot, MachineInfo made, Throwable failure) {
        slot.creating.remove(made.vm());
        if (failure != null) {
            WorkerException cause = WorkerException.of(failure);
            if (cause.code() == WorkerException.Code.TIMEOUT || cause.code() == WorkerException.Code.LOST) {
                // The machine may have been created anyway, and would then be leaked.
                destroyUnwanted(slot, made.vm(), made.epoch());
            }
            choice.shutDownIfIdle(slot);
            throw cause;
        }
        return register(slot, made);
    }

    RemoteMachine register(WorkerSlot slot, MachineInfo info) {
        slot.machines.putIfAbsent(info.vm(), info);
        slot.unwanted.remove(info.vm());
        RemoteMachine machine = machines.computeIfAbsent(
                info.vm(), vm -> new RemoteMachine(this, slot.handle, vm, info.epoch(), info.tag()));
        machine.update(info);
        return machine;
    }

    void destroyUnwanted(WorkerSlot slot, String vm, long epoch) {
        slot.unwanted.add(vm);
        logFailure(slot.handle.request(Protocol.DESTROY, new Protocol.Vm(vm, epoch)));
    }

    CompletableFuture<Void> shutDownWorker(WorkerSlot slot, boolean force) {
        if (slot.ending) {
            return slot.gone;
        }
        slot.ending = true;
        logFailure(slot.handle
                .request(Protocol.SHUTDOWN, new Protocol.Shutdown(force))
                .whenCompleteAsync((reply, failure) -> afterShutdown(slot, force, failure), loop));
        loop.after(END_TIMEOUT.toMillis(), () -> {
            if (slot.ending && !slot.gone.isDone()) {
                slot.handle.process().kill();
            }
        });
        return slot.gone;
    }

    private static void afterShutdown(WorkerSlot slot, boolean force, Throwable failure) {
        if (failure == null) {
            return;
        }
        if (WorkerException.of(failure).code() == WorkerException.Code.CONFLICT) {
            slot.ending = false;
        } else if (force || (!slot.found && slot.load() == 0)) { // A pre-started worker may not be listening yet.

            slot.handle.process().kill();
        }
    }

    /** Reports a dead worker's VMs as lost, unless it was killed deliberately, and removes its directory. */
    void cleanUpDeadWorker(Path directory, String reason, boolean wanted) {
        try {
            OrphanedQemus.kill(directory);
            for (MachineMarkers.Held held : wanted ? List.<MachineMarkers.Held>of() : MachineMarkers.left(directory)) {
                lost(
                        directory.getFileName().toString(),
                        new MachineInfo(held.vm(), held.epoch(), "", Phase.FAILED, reason));
            }
            choice.forget(directory);
            FileTree.delete(DataLayout.workerRam(directory));
            FileTree.delete(directory);
        } catch (IOException e) {
            log.warn("cannot remove {}: {}", directory, e.getMessage());
        }
    }

    /** Completes when the worker may receive the VM. */
    CompletableFuture<?> permitted(WorkerSlot slot, Supplier<CompletionStage<?>> permit) {
        // Arm first, then ask for the permit: an armed worker that is still alive proves that the lease has not
        // expired since.
        return permit == null
                ? slot.ready
                : slot.ready
                        .thenComposeAsync(ready -> fence.arm(slot.handle), loop)
                        .thenCompose(armed -> permit.get());
    }

    /** Whether a worker's reports concern the VM's current machine, which is not so during and after a move. */
    boolean speaksFor(String worker, String vm) {
        RemoteMachine machine = machines.get(vm);
        return machine == null || (!machine.isMoving() && machine.workerId().equals(worker));
    }

    void lost(String worker, MachineInfo machine) {
        if (speaksFor(worker, machine.vm())) {
            machines.remove(machine.vm());
            listener.machineLost(machine);
        }
    }

    /** Logs the failure of a stage that has no other consumer. */
    static void logFailure(CompletableFuture<?> stage) {
        var unused = stage.exceptionally(failure -> {
            log.warn("{}", failure.toString());
            return null;
        });
    }
}
