package dev.stardust.vm.actor;

import dev.stardust.chunk.chunk.Blake3;
import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.DiskData;
import dev.stardust.chunk.manifest.ImageImporter;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.manifest.RawFile;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.NativeFile;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.Sealer;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.hypervisor.libc.HostSystem;
import dev.stardust.hypervisor.libc.Libc;
import dev.stardust.hypervisor.libc.MappedMemory;
import dev.stardust.hypervisor.libc.OpenFlags;
import dev.stardust.hypervisor.machine.MachineState;
import dev.stardust.hypervisor.machine.MachineStatus.Phase;
import dev.stardust.hypervisor.memory.DirtyBitmap;
import dev.stardust.hypervisor.memory.TouchedPages;
import dev.stardust.vm.catalog.BaseEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.disk.BaseExport;
import dev.stardust.vm.layout.DataLayout;
import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Keeping;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.worker.FileTree;
import dev.stardust.vm.worker.RemoteMachine;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Snapshotter that saves VMs to the cluster's chunk store. While the guest is paused, its worker writes out the RAM and
 * freezes the disks. Both are turned into chunks after the guest has resumed. Snapshots of one VM run one at a time.
 */
public final class ChunkBaseSaver implements BaseSaver {
    private static final Logger LOG = LoggerFactory.getLogger(ChunkBaseSaver.class);
    private static final Duration POLL = Duration.ofMillis(100);
    private static final Duration WAIT = Duration.ofMinutes(2);
    private static final Duration EXPORT_TIMEOUT = Duration.ofMinutes(2);
    private static final int SLOW_DISK_MIB_PER_S = 32;
    private static final int THREADS = 2;

    private final Path data;
    private final ChunkNode chunks;
    private final LocalVmHost host;
    private final SerialLogs logs;
    private final Executor blocking;
    private final FrozenDisks disks;

    /** By VM name: completes when the guest, which is paused or about to be, has resumed. */
    private final Map<String, CompletableFuture<Void>> paused = new ConcurrentHashMap<>();

    /** By VM name: completes when the last queued snapshot has released the VM's disks. */
    private final Map<String, CompletableFuture<Void>> lastQueued = new ConcurrentHashMap<>();

    /**
     * Creates a snapshotter.
     *
     * @param data the node's data directory
     * @param blocking executor for file I/O
     */
    public ChunkBaseSaver(Path data, ChunkNode chunks, LocalVmHost host, SerialLogs logs, Executor blocking) {
        this.data = data;
        this.chunks = chunks;
        this.host = host;
        this.logs = logs;
        this.blocking = blocking;
        disks = new FrozenDisks(host, chunks, blocking);
    }

    /**
     * The data that the worker wrote out during the pause.
     *
     * @param layers see {@link BaseExport.Reply}
     */
    private record Export(Path folder, MachineState state, int[] layers, long pausedUs) {}

    @Override
    public CompletionStage<Saved> save(VmRecord vm, RemoteMachine machine, Moment moment, Keeping how) {
        if (!HostSystem.IS_LINUX && (!how.disksAlone() || how.devices() != null)) {
            return CompletableFuture.completedStage(Saved.failed(HostSystem.needsLinux("saving a VM's memory")
                    + ". Save only its disks with 'snapshot create --type disk' or 'pack --disk-only', or stop"
                    + " the VM first"));
        }
        CompletableFuture<Void> over = new CompletableFuture<>();
        CompletableFuture<Void> before = enqueue(vm.name(), over);
        CompletionStage<Export> kept = awaitTurn(vm.name(), before)
                .thenCompose(free -> moment.line() == null
                        ? moment.ready().<Void>thenApply(now -> null)
                        : awaitLine(
                                vm.name(),
                                machine,
                                moment.line(),
                                moment.ready().toCompletableFuture(),
                                System.nanoTime() + WAIT.toNanos()))
                .thenCompose(seen -> host.memoryArrived(vm.spec()))
                .thenCompose(here -> FrozenDisks.prepare(machine))
                // QEMU syncs its disks when it pauses. Flushing first keeps the pause short.
                .thenCompose(prepared -> FrozenDisks.flush(machine).exceptionally(ofOlderWorker -> null))
                .thenCompose(flushed -> capture(vm, machine, moment, how));
        CompletionStage<Saved> saved = kept.thenCompose(
                        k -> k.layers() == null ? CompletableFuture.completedStage(k) : flushed(machine, k))
                .thenApplyAsync(k -> store(vm, k, how), blocking);
        // The caller gets the result before the disks are rebased onto the new chunks, or thawed after a failure.
        saved.handle((done, failure) -> kept.thenCompose(k -> rebaseOrThaw(vm.spec(), machine, k, done)))
                .thenCompose(stage -> stage)
                .whenCompleteAsync(
                        (all, failure) -> {
                            if (before.isDone()) {
                                delete(folder(vm.name()));
                            }
                            kept.thenAccept(k -> delete(k.folder()));
                            dequeue(vm.name(), before, over);
                        },
                        blocking);
        return saved;
    }

    @Override
    public boolean isBusy(String vm) {
        return lastQueued.containsKey(vm);
    }

    @Override
    public CompletionStage<Void> goesOn(String vm) {
        return paused.getOrDefault(vm, CompletableFuture.completedFuture(null));
    }

    /**
     * A snapshot and a migration both pause the guest, and one would resume it during the other's pause. So they
     * exclude each other.
     */
    private CompletionStage<Export> capture(VmRecord vm, RemoteMachine machine, Moment moment, Keeping how) {
        CompletableFuture<Void> going = new CompletableFuture<>();
        paused.put(vm.name(), going);
        CompletionStage<Export> kept = MigrationTag.isOutgoing(machine.tag())
                ? CompletableFuture.failedStage(new ClusterException(
                        ErrorCode.CONFLICT,
                        "VM " + vm.name() + " is migrating. Try again when the migration has finished"))
                : precopy(vm, machine, how)
                        .thenCompose(done -> moment.last().get())
                        .thenCompose(done -> export(vm, machine, moment, how))
                        .handle((exported, failure) -> releaseExport(machine)
                                .thenCompose(done -> failure == null
                                        ? CompletableFuture.completedStage(exported)
                                        : CompletableFuture.<Export>failedStage(failure)))
                        .thenCompose(stage -> stage);
        return kept.whenComplete((done, failure) -> {
                    paused.remove(vm.name(), going);
                    going.complete(null);
                })
                .thenComposeAsync(exported -> moveOutOfVm(vm.spec(), machine, exported), blocking)
                .whenComplete((done, failure) -> moment.safe().run());
    }

    /** Tells the worker to release the resources that it used to write out the memory. */
    static CompletionStage<?> releaseExport(RemoteMachine machine) {
        return machine.request(BaseExport.DONE, Map.of(), EXPORT_TIMEOUT).exceptionally(ofOlderWorker -> null);
    }

    private static CompletableFuture<Void> awaitTurn(String vm, CompletableFuture<Void> before) {
        return before.copy().orTimeout(WAIT.toSeconds(), TimeUnit.SECONDS).exceptionally(late -> {
            throw new ClusterException(
                    ErrorCode.TIMEOUT, "an earlier snapshot of VM " + vm + " is still being saved. Try again later");
        });
    }

    private static CompletionStage<Export> flushed(RemoteMachine machine, Export kept) {
        return FrozenDisks.flush(machine).thenApply(done -> kept);
    }

    private CompletionStage<?> rebaseOrThaw(ResolvedSpec vm, RemoteMachine machine, Export kept, Saved saved) {
        if (kept.layers() == null) {
            return CompletableFuture.completedStage(null);
        }
        return saved == null
                ? FrozenDisks.thaw(vm.name(), machine, kept.layers())
                : disks.rebase(vm, machine, kept.layers(), saved.roots());
    }

    private CompletionStage<Void> awaitLine(
            String vm, RemoteMachine machine, String line, CompletableFuture<?> ready, long endNs) {
        return machine.status()
                .thenApplyAsync(
                        status -> {
                            if (status.phase() == Phase.ENDED || status.phase() == Phase.FAILED) {
                                throw new ClusterException(
                                        ErrorCode.REFUSED,
                                        "VM " + vm + " exited before it could be saved (" + status.reason()
                                                + "). Give it a command that keeps running");
                            }
                            boolean told = ready.isDone() && !ready.isCompletedExceptionally();
                            if (!told && System.nanoTime() > endNs) {
                                throw new ClusterException(
                                        ErrorCode.TIMEOUT,
                                        "VM " + vm + " did not print the line '" + line + "' within " + WAIT.toSeconds()
                                                + " s. Check 'stardust logs " + vm
                                                + "', or wait for a different line with --save-when");
                            }
                            return told || printed(vm, line);
                        },
                        blocking)
                .thenCompose(seen -> seen
                        ? CompletableFuture.completedFuture(null)
                        : Hosts.later(POLL, () -> awaitLine(vm, machine, line, ready, endNs)));
    }

    private boolean printed(String vm, String wanted) {
        try {
            Path log = logs.file(vm);
            return Files.exists(log)
                    && new String(Files.readAllBytes(log), StandardCharsets.ISO_8859_1)
                            .lines()
                            .anyMatch(wanted::equals);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Writes out memory before the pause. An older worker cannot, and writes all of it during the pause. */
    private CompletionStage<?> precopy(VmRecord vm, RemoteMachine machine, Keeping how) {
        if (how.disksAlone()) {
            return CompletableFuture.completedStage(null);
        }
        return machine.request(
                        BaseExport.AHEAD, Map.of("folder", folder(vm.name()).toString()), exportTimeout(vm))
                .exceptionally(failure -> null);
    }

    private static Duration exportTimeout(VmRecord vm) {
        return EXPORT_TIMEOUT.plusSeconds(vm.spec().memoryMib() / SLOW_DISK_MIB_PER_S);
    }

    /** The guest is paused only while its worker writes out the remaining pages. */
    private CompletionStage<Export> export(VmRecord vm, RemoteMachine machine, Moment moment, Keeping how) {
        Path folder = folder(vm.name());
        return SnapshotPause.take(machine, folder, DataLayout.segments(data), how.disksAlone(), exportTimeout(vm))
                .handle((taken, failure) -> moment.goesOn().get().thenApply(told -> {
                    if (failure != null) {
                        throw new IllegalStateException("cannot save the VM's state: " + Causes.text(failure), failure);
                    }
                    return new Export(folder, new MachineState(taken.state()), taken.layers(), taken.pausedUs());
                }))
                .thenCompose(stage -> stage);
    }

    @Override
    public CompletionStage<Saved> saveDisks(VmRecord vm, Keeping how) {
        CompletableFuture<Void> over = new CompletableFuture<>();
        CompletableFuture<Void> before = enqueue(vm.name(), over);
        return awaitTurn(vm.name(), before)
                .thenCompose(free -> host.get(() -> savedDisks(vm, how)))
                .whenComplete((done, failure) -> dequeue(vm.name(), before, over));
    }

    /** Queues a snapshot. Returns a future that completes when the earlier snapshots of the VM have finished. */
    private CompletableFuture<Void> enqueue(String vm, CompletableFuture<Void> over) {
        var unused = over.thenRun(
                chunks.store().lease()
                        ::close); // The lease holds back garbage collection: nothing may reference the new chunks until
                                  // the disks are rebased.
        return Objects.requireNonNullElseGet(lastQueued.put(vm, over), () -> CompletableFuture.completedFuture(null));
    }

    /** A snapshot that timed out in the queue releases its turn only after the previous one has finished. */
    private void dequeue(String vm, CompletableFuture<Void> before, CompletableFuture<Void> over) {
        var unused = before.thenRun(() -> {
            lastQueued.remove(vm, over);
            over.complete(null);
        });
    }

    @Override
    public CompletionStage<String> atVolume(VolumeOrder order, boolean read) {
        return host.get(() -> {
            HostVolumes volumes = host.volumes();
            VolumeMount wanted = new VolumeMount(order.volume(), "", read, order.sizeMib()).now(order.content());
            ChunkTier ring = chunks.tier();
            if (order.verb() == VolumeOrder.Verb.MAKE) {
                volumes.fill(wanted, false, ring);
                return order.content();
            }
            host.replicas().ifPresent(copies -> copies.restoreIfStale(order.volume()));
            NativeFile held = volumes.lock(wanted); // A VM may have begun to start before the request arrived.
            try (held) {
                if (order.verb() != VolumeOrder.Verb.REPLACE) {
                    wanted = wanted.now(
                            disks.seal(volumes.layers(order.volume()), ring).hex());
                    ring.sync();
                }
                if (!read) {
                    // Also after a plain snapshot: rebased onto its chunks, the volume's data is stored only once.
                    volumes.fill(wanted, true, ring);
                    ChunkId now = ExtentMap.open(volumes.layers(order.volume()).extents())
                            .manifest();
                    host.replicas().ifPresent(copies -> copies.rebase(order.volume(), hexOrNull(now))
                            .toCompletableFuture()
                            .join());
                }
                return wanted.content();
            }
        });
    }

    /** A volume that was created empty has no manifest. */
    private static String hexOrNull(ChunkId root) {
        return root.isZero() ? null : root.hex();
    }

    /** Freezes all disks before reading the first, because the VM may be started at any time. */
    private Saved savedDisks(VmRecord vm, Keeping how) throws IOException {
        CountingSink sink = new CountingSink(chunks.sink(how.level()));
        ResolvedSpec spec = vm.spec();
        List<Integer> layers = new ArrayList<>();
        for (ResolvedSpec.Disk disk : spec.disks()) {
            layers.add(disk.readOnly() ? 0 : disks.freeze(vm.spec(), layers.size()));
        }
        for (VolumeMount volume : spec.extras().volumes()) {
            layers.add(volume.readOnly() ? 0 : disks.freeze(vm.spec(), layers.size()));
        }
        List<ResolvedSpec.Disk> kept = new ArrayList<>();
        for (ResolvedSpec.Disk disk : spec.disks()) {
            String now = sealAndRebase(vm, kept.size(), layers, sink);
            kept.add(disk.savedAs(now == null ? disk.manifest() : now));
        }
        List<VolumeMount> volumes = new ArrayList<>();
        for (VolumeMount volume : spec.extras().volumes()) {
            String now = sealAndRebase(vm, kept.size() + volumes.size(), layers, sink);
            volumes.add(now == null ? volume : volume.now(now));
        }
        return new Saved(null, host.made(spec).saved(kept, volumes, null, null), sink.storedBytes(), 0, "");
    }

    /**
     * Stores a frozen disk as chunks and rebases the disk onto them. Returns the manifest, or null if the disk is
     * unchanged.
     */
    private String sealAndRebase(VmRecord vm, int disk, List<Integer> layers, ChunkSink sink) throws IOException {
        int layer = layers.get(disk);
        if (layer == 0) {
            return null;
        }
        ChunkId now = disks.seal(host.layers(vm.spec(), disk, layer).below(layer), sink);
        sink.sync();
        host.rebase(vm.spec(), disk, layer, now);
        return now.hex();
    }

    /**
     * Moves the exported files and links the frozen layers out of the VM's directory, so that they survive the VM's
     * removal.
     */
    private CompletionStage<Export> moveOutOfVm(ResolvedSpec vm, RemoteMachine machine, Export kept) {
        Path safe = DataLayout.temporary(data).resolve("kept-" + UUID.randomUUID());
        try {
            Files.createDirectories(safe.getParent());
            Files.move(kept.folder(), safe);
            for (int i = 0; kept.layers() != null && i < kept.layers().length; i++) {
                if (kept.layers()[i] > 0) {
                    disks.link(vm, i, kept.layers()[i], safe);
                }
            }
            return CompletableFuture.completedStage(new Export(safe, kept.state(), kept.layers(), kept.pausedUs()));
        } catch (IOException e) {
            delete(safe);
            CompletionStage<?> thawed = kept.layers() == null
                    ? CompletableFuture.completedStage(null)
                    : FrozenDisks.thaw(vm.name(), machine, kept.layers());
            return thawed.thenApply(done -> {
                throw new UncheckedIOException(
                        "cannot store the snapshot of VM " + vm.name() + ": " + e.getMessage(), e);
            });
        }
    }

    private Saved store(VmRecord vm, Export kept, Keeping how) {
        try {
            return stored(vm, kept, how);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot store the snapshot: " + e.getMessage(), e);
        }
    }

    private static void delete(Path folder) {
        try {
            FileTree.delete(folder);
        } catch (IOException e) {
            LOG.warn("cannot delete the temporary snapshot files in {}: {}", folder, e.getMessage());
        }
    }

    private Path folder(String vm) {
        return host.folder(vm).resolve("base");
    }

    private Saved stored(VmRecord vm, Export kept, Keeping how) throws IOException {
        CountingSink sink = new CountingSink(chunks.sink(how.level()));
        String memory = how.disksAlone()
                ? null
                : ManifestStore.write(memory(kept, vm.spec().memoryMib(), sink), sink)
                        .hex();
        String state = how.disksAlone() && how.devices() == null ? null : state(kept, vm, sink);
        List<ResolvedSpec.Disk> made = new ArrayList<>();
        for (int i = 0; i < vm.spec().disks().size(); i++) {
            ResolvedSpec.Disk disk = vm.spec().disks().get(i);
            made.add(disk.savedAs(disk(vm, i, kept, sink).hex()));
        }
        List<VolumeMount> volumes = new ArrayList<>();
        for (VolumeMount volume : vm.spec().extras().volumes()) {
            int index = made.size() + volumes.size();
            volumes.add(
                    volume.readOnly()
                            ? volume
                            : volume.now(disks.seal(VmDisks.layers(kept.folder(), index), sink)
                                    .hex()));
        }
        sink.sync();
        ResolvedSpec now = host.made(vm.spec()).saved(made, volumes, memory, state);
        return new Saved(how.disksAlone() ? null : BaseEntry.of(now), now, sink.storedBytes(), kept.pausedUs(), "");
    }

    /**
     * The device state of Stardust's own VMM fits in one chunk. QEMU's state is larger and is stored as a file with a
     * manifest.
     */
    private String state(Export kept, VmRecord vm, ChunkSink sink) throws IOException {
        byte[] state = kept.state().bytes();
        if (host.made(vm.spec()).hypervisor() == Hypervisor.QEMU) {
            Path file = Files.write(kept.folder().resolve("state"), state);
            try (DiskData data = RawFile.ofFile(file)) {
                return new ImageImporter(sink)
                        .importImage(data, false, Progress.NONE)
                        .root()
                        .hex();
            }
        }
        ChunkId id = Blake3.hash(state);
        sink.put(id, direct(state));
        return id.hex();
    }

    private static Manifest memory(Export kept, int memoryMib, ChunkSink sink) throws IOException {
        long length = (long) memoryMib << 20;
        int fd = Libc.open(kept.folder().resolve(BaseExport.MEMORY).toString(), OpenFlags.READ_ONLY);
        try (MappedMemory mapped = MappedMemory.readOnly(fd, length)) {
            DirtyBitmap data = DirtyBitmap.forBytes(length);
            TouchedPages.ofFile(fd, length, data);
            return PageRuns.store(mapped.address(), length, data::get, sink, THREADS);
        } finally {
            Libc.C.close(fd);
        }
    }

    private ChunkId disk(VmRecord vm, int index, Export kept, ChunkSink sink) throws IOException {
        ResolvedSpec.Disk spec = vm.spec().disks().get(index);
        ChunkId root = ChunkId.ofHex(spec.manifest());
        if (spec.readOnly()) {
            return root;
        }
        RingTier ring = chunks.tier();
        if (kept.layers() == null) {
            Manifest before = ManifestStore.read(root, ring);
            Path delta = kept.folder().resolve("disk-" + index + ".delta");
            try (DeltaVolume disk = DeltaVolume.open(delta, ManifestVolume.of(before, ring), root)) {
                return ManifestStore.write(Sealer.seal(before, disk, sink, THREADS), sink);
            }
        }
        return disks.seal(VmDisks.layers(kept.folder(), index), sink);
    }

    private static ByteBuffer direct(byte[] bytes) {
        return ByteBuffer.allocateDirect(bytes.length).put(bytes).flip();
    }
}
