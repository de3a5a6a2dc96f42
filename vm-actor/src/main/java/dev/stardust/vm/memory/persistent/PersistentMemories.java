package dev.stardust.vm.memory.persistent;

import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.vm.boot.secure.BootVerifier;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.worker.client.RemoteMachine;
import dev.stardust.vm.worker.save.BootState;
import dev.stardust.vm.worker.save.Commit;
import dev.stardust.vm.worker.save.MemoryOps;
import dev.stardust.vm.worker.save.MemoryStatus;
import dev.stardust.vm.worker.save.RejectedSaveException;
import dev.stardust.vm.worker.save.SaveFormat;
import dev.stardust.vm.worker.save.SaveReader;
import java.io.DataInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Stream;

/** The persistent memory of all VMs of a host. Thread-safe. Methods that return no stage block. */
public final class PersistentMemories implements AutoCloseable {
    /** How long a stop waits for the cluster to record and replicate the last save. The attempts continue afterwards. */
    private static final long RECORD_TIMEOUT_S = 3;

    private final MemoryHost host;
    private final BootVerifier verifier;
    private final Map<String, SaveRecorder> recorders = new ConcurrentHashMap<>();

    /** The regions of a restore or a reset, until the start, which may have to wait, has recorded them. */
    private final Map<String, StoredSave> replacements = new ConcurrentHashMap<>();

    /** Not the node's bounded pool: these threads wait for workers and for the cluster. */
    private final Lane threads = Background.shared().lane("persistent-memory", Lane.UNLIMITED);

    public PersistentMemories(MemoryHost host) {
        this.host = host;
        verifier = new BootVerifier(host.stateCache(), host.chunks().tier(), DataLayout.temporary(host.data()));
    }

    private <T> CompletableFuture<T> async(MemoryHost.Work<T> work) {
        return CompletableFuture.supplyAsync(
                () -> {
                    try {
                        return work.get();
                    } catch (IOException e) {
                        throw new CompletionException(e);
                    }
                },
                threads);
    }

    /**
     * Prepares a start, and returns the step that fills the new machine. Both may fail with {@link
     * StartDeferredException}. The step fails with {@link RejectedSaveException} if the VM cannot resume saved RAM.
     */
    public CompletionStage<Function<RemoteMachine, CompletionStage<?>>> prepare(ResolvedSpec vm, StartSource source) {
        return async(() -> {
            host.directories().prepare(vm.name());
            MemoryStart start = new MemoryStart(host, vm, lastSeen(vm));
            Optional.ofNullable(replacements.get(vm.name())).ifPresent(start::replace);
            replacements.remove(vm.name());
            boolean migrates = source.continuesGuest();
            Optional<String> withheld = migrates ? Optional.empty() : start.verify(verifier);
            return machine -> async(() -> {
                if (migrates) {
                    start.expect(machine);
                    return track(vm, machine);
                }
                if (!source.isColdBoot() && withheld.isPresent()) {
                    throw new RejectedSaveException(withheld.get());
                }
                Commit first = source.isColdBoot() ? start.open(machine, withheld) : start.resume(machine);
                return track(vm, machine).note(new MemoryOps.Report(first, ""));
            });
        });
    }

    private SaveRecorder track(ResolvedSpec vm, RemoteMachine machine) {
        SaveRecorder recorder = new SaveRecorder(host, vm, machine, threads);
        Optional.ofNullable(recorders.put(vm.name(), recorder)).ifPresent(SaveRecorder::close);
        return recorder;
    }

    private Optional<SaveRecorder> recorder(String vm) {
        return Optional.ofNullable(recorders.get(vm));
    }

    private Optional<SaveRecorder> running(String vm) {
        return recorder(vm).filter(recorder -> !recorder.isStopped());
    }

    private long lastSeen(ResolvedSpec vm) {
        return recorder(vm.name()).map(SaveRecorder::sequence).orElse(0L);
    }

    /** Takes over a VM that kept running while the node was down. */
    public void adopt(ResolvedSpec vm, RemoteMachine machine) {
        track(vm, machine).schedule();
    }

    /** Handles a worker's {@link MemoryOps#SAVED_EVENT}. Returns immediately. */
    public void saved(String vm) {
        recorder(vm).ifPresent(SaveRecorder::schedule);
    }

    /** Returns why the VM started without its regions, or an empty string. Returns immediately. */
    public String warning(String vm) {
        return running(vm)
                .flatMap(SaveRecorder::latest)
                .map(report -> report.state().boot())
                .filter(boot -> !boot.reason().isEmpty() && boot.kind() != BootState.Kind.UNCLEAN)
                .map(boot -> "started with empty persistent memory: " + boot.reason())
                .orElse("");
    }

    /** Makes the last save of a VM whose machine is about to be destroyed. Returns the error if that fails. Never fails. */
    public CompletionStage<Optional<String>> finish(String vm) {
        SaveRecorder recorder = running(vm).orElse(null);
        if (recorder == null) {
            return CompletableFuture.completedStage(Optional.empty());
        }
        return async(() -> recorder.ask(MemoryOps.FINISH).problem())
                .exceptionally(failure -> MemoryOps.SAVE_FAILED + Causes.text(failure))
                .thenCompose(problem -> {
                    recorder.stop();
                    recorder.schedule();
                    return async(() -> {
                                recorder.record();
                                return null;
                            })
                            .orTimeout(RECORD_TIMEOUT_S, TimeUnit.SECONDS)
                            .handle((recorded, retriedLater) -> problem.isEmpty()
                                    ? Optional.empty()
                                    : Optional.of(problem + ". The next start uses the previous save"));
                });
    }

    /** Notes that the VM sleeps. Its regions are among its saved files, so its machine must make no last save. */
    public void suspend(String vm) {
        recorder(vm).ifPresent(SaveRecorder::stop);
    }

    /** Makes the next start use the content in the spec, after a restore or a reset. */
    public void replace(ResolvedSpec vm) {
        StoredSave content = vm.extras().regions();
        if (content != null) {
            replacements.put(vm.name(), content);
        }
    }

    /** Stops recording the saves of a VM that leaves this host. */
    public void forget(String vm) {
        replacements.remove(vm);
        Optional.ofNullable(recorders.remove(vm)).ifPresent(SaveRecorder::close);
    }

    /** Saves a running VM. Completes when the save is recorded and replicated. */
    public CompletionStage<MemoryStatus> save(ResolvedSpec vm) {
        return async(() -> saveNow(vm).status(vm.extras().persistentMemory(), ""));
    }

    private Commit saveNow(ResolvedSpec vm) throws IOException {
        SaveRecorder recorder = running(vm.name())
                .orElseThrow(() -> new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot save the persistent memory of VM " + vm.name() + ": it is not running"));
        MemoryOps.Report report = recorder.ask(MemoryOps.SAVE);
        if (!report.problem().isEmpty()) {
            throw new IOException(report.problem());
        }
        recorder.record();
        return report.state();
    }

    /** Changes the balloon, unless the regions need its memory. */
    public CompletionStage<?> setBalloon(RemoteMachine machine, long bytes) {
        return async(() -> MemoryHost.ask(machine, MemoryOps.BALLOON, new MemoryOps.Value(bytes)));
    }

    /** Returns the state of a running VM, or the last save of a stopped one. */
    public CompletionStage<MemoryStatus> status(ResolvedSpec vm) {
        PersistentMemory settings = vm.extras().persistentMemory();
        return async(() -> {
            try {
                Optional<SaveRecorder> running = running(vm.name());
                Commit state = running.isPresent()
                        ? running.get().ask(MemoryOps.STATUS).state()
                        : lastSave(vm);
                return state.status(
                        settings, recorder(vm.name()).map(SaveRecorder::problem).orElse(""));
            } catch (RejectedSaveException | KeyWrapper.UnavailableException e) {
                return Commit.NONE.status(settings, e.getMessage());
            }
        });
    }

    private Commit lastSave(ResolvedSpec vm) throws IOException {
        MemoryEntry entry = MemoryEntry.of(host.stateCache().now(), vm).orElse(null);
        if (entry == null || entry.head() == null) {
            return Commit.NONE;
        }
        if (!Files.exists(host.file(vm))) {
            throw new RejectedSaveException("the save file is missing");
        }
        try (NativeFile file = NativeFile.openRead(host.file(vm));
                SaveReader reader = new SaveReader(file, SaveFormat.fileKey(host.key(entry), file))) {
            return reader.last(Math.max(entry.sequence(), lastSeen(vm)), false).commit();
        }
    }

    /** Copies the current regions of a running or stopped VM to the chunk store. */
    public CompletionStage<StoredSave> checkpoint(ResolvedSpec vm) {
        return async(() -> {
            if (running(vm.name()).isEmpty()) {
                lastSave(vm); // Fails if a rollback would reject the file.
                return storeStopped(vm, host.chunks().tier());
            }
            Commit saved = saveNow(vm);
            if (saved.boot().kind() == BootState.Kind.WITHHELD) {
                throw new IOException("cannot create a checkpoint of VM " + vm.name() + ", whose regions are withheld: "
                        + saved.boot().reason());
            }
            return host.store(vm, entry(vm), saved.sequence(), host.chunks().tier());
        });
    }

    private ClusterState current() {
        return host.stateCache().current().toCompletableFuture().join();
    }

    private MemoryEntry entry(ResolvedSpec vm) throws IOException {
        return MemoryEntry.of(current(), vm)
                .orElseThrow(() -> new IOException("the cluster no longer has the key of VM " + vm.name()));
    }

    /** Stores the regions that a stopped VM would start with. */
    public StoredSave storeStopped(ResolvedSpec vm, ChunkSink sink) throws IOException {
        ClusterState clusterState = current();
        MemoryEntry entry = MemoryEntry.of(clusterState, vm).orElse(null);
        if (entry == null) {
            return Objects.requireNonNullElse(vm.extras().regions(), StoredSave.EMPTY);
        }
        SaveSource source = SaveSource.of(entry, vm.extras().regions(), host.id(), Files.exists(host.file(vm)));
        if (source instanceof SaveSource.Stored stored) {
            return new StoredSave(
                    stored.save().manifest(), stored.save().key(), stored.save().sequence(), entry.approved());
        }
        if (source instanceof SaveSource.Empty) {
            return StoredSave.EMPTY;
        }
        boolean leftBehind = !clusterState.placed(vm.name()).host().equals(host.id());
        long minimum = !leftBehind
                ? entry.sequence()
                : Stream.of(entry.head(), entry.formerHead())
                        .filter(head -> head != null && head.host().equals(host.id()))
                        .mapToLong(MemoryEntry.Head::sequence)
                        .max()
                        .orElse(0);
        return host.storeAnyway(vm, entry, Math.max(minimum, lastSeen(vm)), sink);
    }

    /** Opens the VM's file for a snapshot, while the worker keeps it from being replaced. It then outlasts the VM. */
    public NativeFile openSave(ResolvedSpec vm) throws IOException {
        return NativeFile.openRead(host.file(vm));
    }

    /** Stores the save of a running VM's snapshot, given the worker's export and the file from {@link #openSave}. */
    public StoredSave storeExported(ResolvedSpec vm, Path export, NativeFile save, ChunkSink sink) throws IOException {
        try (DataInputStream length = new DataInputStream(Files.newInputStream(export.resolve(MemoryOps.EXPORT)))) {
            return host.store(save, entry(vm), 0, length.readLong(), sink);
        }
    }

    public SaveDirectories directories() {
        return host.directories();
    }

    @Override
    public void close() {
        recorders.values().forEach(SaveRecorder::close);
        threads.shutdown();
    }
}
