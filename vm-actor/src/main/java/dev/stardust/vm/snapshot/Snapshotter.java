package dev.stardust.vm.snapshot;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.machine.VmDirectories;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.spec.driver.Capability;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.HostTasks;
import dev.stardust.vm.storage.VolumeHolds;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.protocol.BaseExport;
import dev.stardust.vm.worker.protocol.WorkerCodec;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Saves VMs to the cluster's chunk store. While the guest is paused, its worker writes out the RAM and
 * freezes the disks. Both are turned into chunks after the guest has resumed. The caller starts a VM's next
 * snapshot only when the previous one has {@link #finished}.
 */
public final class Snapshotter {
    private static final Logger LOG = LoggerFactory.getLogger(Snapshotter.class);
    private static final Duration EXPORT_TIMEOUT = Duration.ofMinutes(2);
    private static final int SLOW_DISK_MIB_PER_S = 32;

    private final Path data;
    private final ChunkNode chunks;

    private final SnapshotHost host;
    private final VmDirectories directories;
    private final Executor blocking;
    private final FrozenDisks disks;
    private final HostDisks hostDisks;
    private final SnapshotTrigger trigger;
    private final SnapshotWriter writer;

    private final Map<String, Run> runs = new ConcurrentHashMap<>();

    /** One snapshot in progress. It keeps garbage collection away from its chunks, and deduplication from its volumes. */
    private final class Run {
        private final CompletableFuture<Void> captured = new CompletableFuture<>();
        private final CompletableFuture<Void> finished = new CompletableFuture<>();
        private final WriterLease lease = chunks.store().lease();
        private final CompletableFuture<VolumeHolds.Hold> held;
        private final HostTasks.Task task;
        private final String vm;

        Run(ResolvedSpec spec) {
            task = hostDisks.volumes().tasks().open(spec);
            vm = spec.name();
            held = CompletableFuture.supplyAsync(
                    () -> hostDisks.hold(spec.extras().volumes()), blocking);
        }

        void finish() {
            var unused = held.thenAccept(VolumeHolds.Hold::close);
            lease.close();
            task.close();
            runs.remove(vm, this);
            captured.complete(null);
            finished.complete(null);
        }
    }

    /** Creates a snapshotter for the node with the data directory {@code data}. */
    public Snapshotter(Path data, ChunkNode chunks, SnapshotHost host, HostDisks hostDisks, Executor blocking) {
        this.data = data;
        this.chunks = chunks;
        this.host = host;
        this.directories = hostDisks.directories();
        this.blocking = blocking;
        this.disks = new FrozenDisks(hostDisks, chunks, blocking);
        this.hostDisks = hostDisks;
        this.trigger = new SnapshotTrigger(host, blocking);
        this.writer = new SnapshotWriter(chunks, host, disks);
    }

    /** Snapshots a running VM, or the disks of a paused one. */
    public CompletionStage<Snapshot> save(
            ResolvedSpec vm, RemoteMachine machine, PauseHooks hooks, SnapshotOptions options) {
        Run run = begin(vm);
        String id = options.parent() == null || options.untracked() != null
                ? null
                : UUID.randomUUID().toString();
        CompletableFuture<Optional<ParentMemory>> parent = loadParent(vm, options);
        CompletionStage<Export> export = run.held
                .thenCompose(held -> trigger.await(vm.name(), machine, hooks))
                .thenCompose(ready -> host.memoryComplete(vm))
                .thenCompose(complete -> hasDisks(vm)
                        ? FrozenDisks.prepare(machine, vm).thenAccept(prepared -> {})
                        : CompletableFuture.completedStage(null))
                // QEMU syncs its disks when it pauses. Flushing first keeps the pause short.
                .thenCompose(prepared -> FrozenDisks.flush(machine).exceptionally(failure -> null))
                .thenCompose(flushed -> parent)
                .thenCompose(loaded -> compare(vm, machine, loaded).thenApply(compared -> loaded))
                .thenCompose(loaded ->
                        capture(vm, machine, hooks, options, precopyArguments(directory(vm, machine), id, loaded)))
                .whenComplete((files, failure) -> run.captured.complete(null));
        CompletionStage<Snapshot> saved = export.thenCompose(files -> flushed(machine, files))
                .thenApplyAsync(files -> store(vm, files, options, parent.join(), run), blocking)
                .thenCompose(snapshot -> reportStored(machine, id, snapshot));
        // The caller gets the result before the disks are rebased onto the new chunks, or thawed after a failure.
        saved.handle((done, failure) -> export.thenCompose(
                        files -> rebaseOrThaw(vm, machine, files, options.savesDisks() ? done : null)))
                .thenCompose(stage -> stage)
                .whenCompleteAsync(
                        (all, failure) -> {
                            delete(directory(vm, machine));
                            run.finish();
                            // Deleting the last link to a large layer is slow, and the next snapshot need not wait.
                            export.thenAccept(Snapshotter::release);
                        },
                        blocking);
        return saved;
    }

    /** The spec of a kernel boot omits the disks that its machine has. */
    private static boolean hasDisks(ResolvedSpec vm) {
        return !vm.disks().isEmpty() || !vm.extras().volumes().isEmpty();
    }

    private Run begin(ResolvedSpec vm) {
        Run run = new Run(vm);
        runs.put(vm.name(), run);
        return run;
    }

    private CompletableFuture<Optional<ParentMemory>> loadParent(ResolvedSpec vm, SnapshotOptions options) {
        return options.parent() == null || options.parent().isEmpty()
                ? CompletableFuture.completedFuture(Optional.empty())
                : CompletableFuture.supplyAsync(
                        () -> ParentMemory.load(
                                options.parent(),
                                (long) host.assigned(vm).mappedMib() << 20,
                                options.patches() != null,
                                chunks),
                        blocking);
    }

    /** Lets the worker find the changes that its dirty page log has not seen. After a failure, it copies all memory. */
    private CompletionStage<Void> compare(ResolvedSpec vm, RemoteMachine machine, Optional<ParentMemory> parent) {
        if (parent.isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        Predicate<BaseExport.Comparison> worker = step -> machine.request(BaseExport.COMPARE, step, EXPORT_TIMEOUT)
                .thenApply(reply -> WorkerCodec.fromTree(reply, BaseExport.Compared.class))
                .toCompletableFuture()
                .join()
                .continues();
        return CompletableFuture.runAsync(() -> parent.get().offerHashes(worker), blocking)
                .exceptionally(failure -> {
                    LOG.info(
                            "cannot compare the memory of VM {} with its last snapshot: {}",
                            vm.name(),
                            Causes.text(failure));
                    return null;
                });
    }

    private Map<String, String> precopyArguments(Path directory, String id, Optional<ParentMemory> parent) {
        Map<String, String> arguments = new HashMap<>(Map.of("folder", directory.toString()));
        if (id != null) {
            arguments.put(BaseExport.ID, id);
        }
        parent.ifPresent(memory -> {
            arguments.put(BaseExport.PARENT, memory.id());
            arguments.put(BaseExport.MAX_PAGES, Long.toString(memory.maxPages()));
        });
        return arguments;
    }

    /** If the worker misses this report, the next snapshot copies all memory. */
    private static CompletionStage<Snapshot> reportStored(RemoteMachine machine, String id, Snapshot snapshot) {
        String memory = snapshot.spec().memory();
        return id == null || memory == null
                ? CompletableFuture.completedStage(snapshot)
                : machine.request(
                                BaseExport.STORED, Map.of(BaseExport.ID, id, BaseExport.PARENT, memory), EXPORT_TIMEOUT)
                        .handle((done, failure) -> snapshot);
    }

    private Snapshot store(
            ResolvedSpec vm, Export export, SnapshotOptions options, Optional<ParentMemory> parent, Run run) {
        try {
            return writer.writeExported(vm, export, options, parent, run.task.progress());
        } catch (IOException e) {
            throw new UncheckedIOException("cannot store the snapshot: " + e.getMessage(), e);
        }
    }

    public boolean isBusy(String vm) {
        return runs.containsKey(vm);
    }

    /** Completes when the VM's snapshot in progress, if any, has resumed the guest and frozen the disks, or has failed. */
    public CompletionStage<Void> captured(String vm) {
        Run run = runs.get(vm);
        return run == null ? CompletableFuture.completedStage(null) : run.captured;
    }

    /** Completes when the VM's snapshot in progress, if any, has released its disks. */
    public CompletionStage<Void> finished(String vm) {
        Run run = runs.get(vm);
        return run == null ? CompletableFuture.completedStage(null) : run.finished;
    }

    private CompletionStage<Export> capture(
            ResolvedSpec vm,
            RemoteMachine machine,
            PauseHooks hooks,
            SnapshotOptions options,
            Map<String, String> precopy) {
        return precopy(machine, options, precopy)
                .thenCompose(done -> hooks.beforePause().get())
                .thenCompose(done -> export(vm, machine, hooks, options))
                .thenComposeAsync(exported -> moveOutOfVm(vm, machine, exported), blocking)
                .handle((exported, failure) -> releaseExport(machine)
                        .thenCompose(done -> failure == null
                                ? CompletableFuture.completedStage(exported)
                                : CompletableFuture.<Export>failedStage(failure)))
                .thenCompose(stage -> stage)
                .whenComplete((done, failure) -> hooks.detached().run());
    }

    /** Tells the worker to release the resources that it used to write out the memory. */
    public static CompletionStage<?> releaseExport(RemoteMachine machine) {
        return machine.request(BaseExport.DONE, Map.of(), EXPORT_TIMEOUT).exceptionally(failure -> null);
    }

    private static CompletionStage<Export> flushed(RemoteMachine machine, Export export) {
        return FrozenDisks.flush(machine).thenApply(done -> export);
    }

    private CompletionStage<?> rebaseOrThaw(ResolvedSpec vm, RemoteMachine machine, Export export, Snapshot saved) {

        return saved == null
                ? FrozenDisks.thaw(vm.name(), machine, export.layers())
                : disks.rebase(vm, machine, export.layers(), saved.roots());
    }

    /** Writes out memory before the pause. After a failure, the worker writes all of it during the pause. */
    private CompletionStage<?> precopy(RemoteMachine machine, SnapshotOptions options, Map<String, String> arguments) {
        if (options.disksAlone()) {
            return CompletableFuture.completedStage(null);
        }
        return machine.requestLong(BaseExport.AHEAD, arguments).exceptionally(failure -> null);
    }

    private static Duration exportTimeout(ResolvedSpec vm) {
        PersistentMemory persistent = vm.extras().persistentMemory();
        return EXPORT_TIMEOUT.plusSeconds(
                (vm.memoryMib() + (persistent == null ? 0 : persistent.maxMib())) / SLOW_DISK_MIB_PER_S);
    }

    /** The guest is paused only while its worker writes out the remaining pages. */
    private CompletionStage<Export> export(
            ResolvedSpec vm, RemoteMachine machine, PauseHooks hooks, SnapshotOptions options) {
        Path directory = directory(vm, machine);
        return SnapshotPause.take(
                        machine,
                        directory,
                        options,
                        hasDisks(vm),
                        FrozenDisks.omitsVolumes(vm),
                        vm.hypervisor().driver().has(Capability.SAVE_MEMORY),
                        exportTimeout(vm))
                .handle((taken, failure) -> hooks.afterResume().get().thenApply(told -> {
                    if (failure != null) {
                        throw new IllegalStateException("cannot save the VM's state: " + Causes.text(failure), failure);
                    }
                    return new Export(
                            directory,
                            directory,
                            null,
                            new MachineState(taken.state()),
                            taken.layers(),
                            taken.pausedUs());
                }))
                .thenCompose(stage -> stage);
    }

    /** Snapshots the disks of a stopped or sleeping VM. The VM may be started or removed once they are {@link #captured}. */
    public CompletionStage<Snapshot> saveDisks(ResolvedSpec vm, SnapshotOptions options) {
        Run run = begin(vm);
        Path links = DataLayout.onDisk(data, newTemporaryPath());
        return run.held
                .thenCompose(held -> new BlockingTasks(blocking).get(() -> {
                    try {
                        return writer.writeStopped(
                                vm, options, links, () -> run.captured.complete(null), run.task.progress());
                    } finally {
                        delete(links);
                    }
                }))
                .whenComplete((done, failure) -> run.finish());
    }

    private Path newTemporaryPath() {
        return DataLayout.temporary(data).resolve("kept-" + UUID.randomUUID());
    }

    /**
     * Moves the exported files and links the frozen layers out of the VM's directory, so that they survive the VM's
     * removal.
     */
    private CompletionStage<Export> moveOutOfVm(ResolvedSpec vm, RemoteMachine machine, Export export) {
        Path safe = newTemporaryPath();
        Path links = DataLayout.onDisk(data, safe);
        try {
            Files.createDirectories(safe.getParent());
            Files.move(export.directory(), safe);
            disks.link(vm, export.layers(), links);
            NativeFile save = vm.extras().persistentMemory() == null
                    ? null
                    : host.persistentMemories().orElseThrow().openSave(vm);
            return CompletableFuture.completedStage(
                    new Export(safe, links, save, export.state(), export.layers(), export.pausedUs()));
        } catch (IOException e) {
            delete(safe);
            delete(links);
            CompletionStage<?> thawed = FrozenDisks.thaw(vm.name(), machine, export.layers());
            return thawed.thenApply(done -> {
                throw new UncheckedIOException(
                        "cannot store the snapshot of VM " + vm.name() + ": " + e.getMessage(), e);
            });
        }
    }

    private static void release(Export export) {
        delete(export.directory());
        delete(export.links());
        try {
            if (export.save() != null) {
                export.save().close();
            }
        } catch (IOException e) {
            LOG.warn("cannot close {}: {}", export.save().path(), e.getMessage());
        }
    }

    private static void delete(Path directory) {
        try {
            FileTree.delete(directory);
        } catch (IOException e) {
            LOG.warn("cannot delete the temporary snapshot files in {}: {}", directory, e.getMessage());
        }
    }

    private Path directory(ResolvedSpec vm, RemoteMachine machine) {
        return DataLayout.isEncrypted(data)
                ? DataLayout.workerRam(machine.workerDirectory()).resolve("base-" + vm.name())
                : directories.of(vm.name()).resolve("base");
    }
}
