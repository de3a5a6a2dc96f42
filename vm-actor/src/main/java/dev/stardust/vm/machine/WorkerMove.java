package dev.stardust.vm.machine;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.hypervisor.libc.HostFacts;
import dev.stardust.vm.memory.persistent.PersistentMemories;
import dev.stardust.vm.network.HostNetwork;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.spec.device.Nic;
import dev.stardust.vm.state.SavedState;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.client.WorkerAccess;
import dev.stardust.vm.worker.client.WorkerSwitch;
import dev.stardust.vm.worker.client.WorkerUse;
import dev.stardust.vm.worker.client.Workers;
import dev.stardust.vm.worker.protocol.CreateMachine;
import dev.stardust.vm.worker.protocol.MoveOps;
import dev.stardust.vm.worker.protocol.WorkerException;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Moves a running VM to a new dedicated worker, because the confinement of a process cannot change. The old worker
 * saves the machine to a {@link MoveJournal} and releases its disks, taps and sockets. The new worker then continues
 * from the journal. Methods block.
 */
public final class WorkerMove {
    private static final Logger LOG = LoggerFactory.getLogger(WorkerMove.class);
    private static final RetryPolicy RESTORE = RetryPolicy.everyMs(0)
            .increasing(Duration.ofSeconds(1), Duration.ofSeconds(4))
            .attempts(6);
    private static final RetryPolicy RESUME = RetryPolicy.STEADY.attempts(6);

    private final Path data;
    private final Workers workers;
    private final SavedMemories memories;
    private final HostNetwork network;
    private final Supplier<PersistentMemories> persistent;

    public WorkerMove(
            Path data,
            Workers workers,
            SavedMemories memories,
            HostNetwork network,
            Supplier<PersistentMemories> persistent) {
        this.data = data;
        this.workers = workers;
        this.memories = memories;
        this.network = network;
        this.persistent = persistent;
    }

    /**
     * Returns whether the VM's worker lacks access or shareable RAM that {@code next} needs, or can access another
     * volume.
     */
    public boolean isNeeded(CreateMachine now, CreateMachine next) throws IOException {
        RemoteMachine machine = running(now.vm());
        return !WorkerAccess.granted(machine, now).fits(WorkerAccess.of(next))
                || (!next.devices().folders().isEmpty()
                        && !ask(machine, MoveOps.SHAREABLE, Map.of())
                                .path(MoveOps.SHAREABLE)
                                .asBoolean());
    }

    /**
     * Continues the VM with the hardware of {@code now} and shareable RAM, in a worker that is confined for {@code now}
     * and {@code next}. The caller excludes snapshots and migrations.
     *
     * @return the same proxy as before, which now refers to the new worker
     */
    public RemoteMachine move(PlacedVm vm, CreateMachine now, CreateMachine next) throws IOException {
        if (!now.devices().folders().isEmpty()) {
            throw new IOException("VM " + vm.name()
                    + " needs a new worker process, but its host directories cannot move there. Detach them first");
        }
        RemoteMachine machine = running(vm.name());
        try (Move move = new Move(vm, now, next, machine.workerId())) {
            UntrustedStates.requireLoadable(vm.spec(), workers);
            memories.awaitComplete(vm.spec(), now.directory())
                    .toCompletableFuture()
                    .join();
            move.prepare();
            move.save();
            move.restore(true);
        } catch (IOException | RuntimeException e) {
            throw new IOException("cannot move VM " + vm.name() + " to a new worker process: " + Causes.text(e), e);
        }
        return machine;
    }

    /** Returns the VMs that were moving when the node stopped. They may have no machine, but keep their networks. */
    public static Set<String> interrupted(Path data) throws IOException {
        try (Stream<Path> records = Files.list(Files.createDirectories(DataLayout.records(data)))) {
            return records.map(record -> record.getFileName().toString())
                    .filter(vm -> MoveJournal.of(data, vm).exists())
                    .collect(Collectors.toSet());
        }
    }

    public boolean isInterrupted(String vm) {
        return MoveJournal.of(data, vm).exists();
    }

    /**
     * Completes or cancels an interrupted move. Call it before the VM can be started.
     *
     * @param assigned whether the cluster state still assigns the VM to this host
     */
    public void recover(PlacedVm vm, boolean assigned) throws IOException {
        MoveJournal journal = MoveJournal.of(data, vm.name());
        MoveJournal.Entry entry = journal.read();
        if (!assigned || !entry.bootId().equals(HostFacts.HERE.bootId())) {
            journal.delete();
            return;
        }
        try (Move move = new Move(vm, entry.machine(), entry.machine(), entry.source())) {
            move.machines.hold();
            if (journal.isCommitted()) {
                move.machines.killAndWait(entry.target());
                move.restore(false);
            }
        }
    }

    private RemoteMachine running(String vm) throws IOException {
        return workers.machine(vm).orElseThrow(() -> new IOException("VM " + vm + " is not running"));
    }

    private static JsonNode ask(RemoteMachine machine, String operation, Object arguments) {
        return machine.requestWhilePaused(operation, arguments)
                .toCompletableFuture()
                .join();
    }

    /** One move. Closing it resumes the guest, in the old or the new worker. */
    private final class Move implements AutoCloseable {
        private final PlacedVm vm;
        private final CreateMachine now;
        private final CreateMachine next;
        private final String source;
        private final MoveJournal journal;
        private final WorkerSwitch machines;
        private Function<RemoteMachine, CompletionStage<?>> openPersistent;

        Move(PlacedVm vm, CreateMachine now, CreateMachine next, String source) {
            this.vm = vm;
            this.now = now;
            this.next = next;
            this.source = source;
            journal = MoveJournal.of(data, vm.name());
            machines = new WorkerSwitch(workers, now);
        }

        /** Starts the new worker, and obtains everything that needs the cluster. */
        void prepare() throws IOException {
            if (now.persistent() != null && openPersistent == null) {
                openPersistent = persistent
                        .get()
                        .prepare(vm.spec(), StartSource.incoming(vm.spec(), ""))
                        .toCompletableFuture()
                        .join();
            }
            Supplier<CompletionStage<?>> permit = vm.permit().get();
            if (permit == null && WorkerUse.isFenced(source)) {
                permit = () -> CompletableFuture.completedStage(null);
            }
            journal.write(now, source, machines.startWorker(next, permit));
        }

        void save() throws IOException {
            RemoteMachine old = machines.current().orElseThrow(() -> new IOException("the VM is not running"));
            ask(old, MoveOps.PRE_COPY, new MoveOps.Location(directory(old).toString(), null));
            machines.hold();
            ask(old, MoveOps.SAVE, Map.of());
            journal.commit(directory(old));
        }

        /** The journal is the only copy of the guest, so a failure is retried in other workers. */
        void restore(boolean prepared) throws IOException {
            for (Retry retry = RESTORE.start(); ; ) {
                try {
                    machines.destroyCurrent();
                    if (!prepared || retry.failures() > 0) {
                        prepare();
                    }
                    load();
                    return;
                } catch (IOException | RuntimeException e) {
                    if (machines.isInterrupted()) {
                        throw e;
                    }
                    LOG.warn("cannot continue VM {} in a new worker: {}", vm.name(), Causes.text(e));
                    if (!retry.pause()) {
                        machines.abandon("it could not continue in a new worker process: " + Causes.text(e));
                        throw e;
                    }
                }
            }
        }

        private void load() throws IOException {
            removeSockets();
            for (Nic nic : now.devices().nics()) {
                if (nic.socket() != null) {
                    network.restartPasst(nic.socket());
                }
            }
            RemoteMachine machine = machines.create();
            if (openPersistent != null) {
                openPersistent.apply(machine).toCompletableFuture().join();
            }
            journal.linkInto(directory(machine));
            String base = SavedState.of(vm.spec())
                    .map(saved -> memories.file(saved).toString())
                    .orElse(null);
            ask(machine, MoveOps.LOAD, new MoveOps.Location(directory(machine).toString(), base));
        }

        /** Deletes the sockets of a killed worker. The server of a new host directory may be listening already. */
        private void removeSockets() throws IOException {
            try (DirectoryStream<Path> sockets = Files.newDirectoryStream(now.directory(), "*.sock")) {
                for (Path socket : sockets) {
                    if (!socket.getFileName().toString().startsWith("folder-")) {
                        Files.deleteIfExists(socket);
                    }
                }
            }
        }

        private Path directory(RemoteMachine machine) {
            Path worker = machine.workerDirectory();
            return (journal.directory().startsWith(DataLayout.ram(data)) ? DataLayout.workerRam(worker) : worker)
                    .resolve("move-" + vm.name());
        }

        @Override
        public void close() throws IOException {
            if (machines.isInterrupted()) {
                return; // The next node process continues from the journal.
            }
            RemoteMachine machine = machines.current().orElse(null);
            try (machines) {
                journal.invalidate();
                if (machine != null) {
                    resume(machine);
                }
            }
            if (now.persistent() != null) {
                workers.machine(vm.name()).ifPresent(shared -> persistent.get().adopt(vm.spec(), shared));
            }
            if (machine != null) {
                FileTree.delete(directory(machine));
            }
            journal.delete();
        }

        /** A machine that has stopped reports that itself. */
        private void resume(RemoteMachine machine) {
            for (Retry retry = RESUME.start(); ; ) {
                try {
                    ask(machine, MoveOps.RESUME, Map.of());
                    return;
                } catch (CompletionException e) {
                    if (machines.isInterrupted()) {
                        throw e;
                    }
                    LOG.warn("cannot resume VM {} after a move between workers: {}", vm.name(), Causes.text(e));
                    if (!(Causes.of(e) instanceof WorkerException cause)
                            || cause.code() != WorkerException.Code.LOST
                            || !Files.exists(machine.workerDirectory())
                            || !retry.pause()) {
                        return;
                    }
                }
            }
        }
    }
}
