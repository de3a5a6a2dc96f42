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
 * Keeps a VM as a base in the ring. While the guest stands still its worker writes its RAM out and freezes its disks; chunks are made of
 * both after it goes on. One base of a VM is made at a time.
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

    /** Of each VM whose guest stands still for this, or is about to. */
    private final Map<String, CompletableFuture<Void>> copying = new ConcurrentHashMap<>();

    /** Of each VM that is being kept: ends when its disks are free for the next time. */
    private final Map<String, CompletableFuture<Void>> last = new ConcurrentHashMap<>();

    /**
     * A saver.
     *
     * @param data the node's data folder
     * @param blocking where files may be read and written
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
     * What was written out.
     *
     * @param layers see {@link BaseExport.Reply}
     */
    private record Kept(Path folder, MachineState state, int[] layers, long pausedUs) {}

    @Override
    public CompletionStage<Saved> save(VmRecord vm, RemoteMachine machine, Moment moment, Keeping how) {
        if (!HostSystem.IS_LINUX && (!how.disksAlone() || how.devices() != null)) {
            return CompletableFuture.completedStage(Saved.failed(HostSystem.needsLinux("to keep a VM's memory")
                    + ": keep its disks by 'snapshot create --type disk' or 'pack --disk-only', or stop it first"));
        }
        CompletableFuture<Void> over = new CompletableFuture<>();
        CompletableFuture<Void> before = lineUp(vm.name(), over);
        CompletionStage<Kept> kept = turn(vm.name(), before)
                .thenCompose(free -> moment.line() == null
                        ? moment.ready().<Void>thenApply(now -> null)
                        : await(
                                vm.name(),
                                machine,
                                moment.line(),
                                moment.ready().toCompletableFuture(),
                                System.nanoTime() + WAIT.toNanos()))
                .thenCompose(seen -> host.memoryArrived(vm.spec()))
                .thenCompose(here -> FrozenDisks.prepare(machine))
                // QEMU syncs its disks when it is paused: little is to be left for that.
                .thenCompose(prepared -> FrozenDisks.flush(machine).exceptionally(ofOlderWorker -> null))
                .thenCompose(flushed -> copied(vm, machine, moment, how));
        CompletionStage<Saved> saved = kept.thenCompose(
                        k -> k.layers() == null ? CompletableFuture.completedStage(k) : flushed(machine, k))
                .thenApplyAsync(k -> store(vm, k, how), blocking);
        // The base is there before the disks have given back what is in it, or have all to themselves again.
        saved.handle((done, failure) -> kept.thenCompose(k -> tidied(vm.spec(), machine, k, done)))
                .thenCompose(stage -> stage)
                .whenCompleteAsync(
                        (all, failure) -> {
                            if (before.isDone()) {
                                delete(folder(vm.name()));
                            }
                            kept.thenAccept(k -> delete(k.folder()));
                            leave(vm.name(), before, over);
                        },
                        blocking);
        return saved;
    }

    @Override
    public boolean isBusy(String vm) {
        return last.containsKey(vm);
    }

    @Override
    public CompletionStage<Void> goesOn(String vm) {
        return copying.getOrDefault(vm, CompletableFuture.completedFuture(null));
    }

    /** Two that pause a guest would wake it for each other: it is not moved meanwhile. */
    private CompletionStage<Kept> copied(VmRecord vm, RemoteMachine machine, Moment moment, Keeping how) {
        CompletableFuture<Void> going = new CompletableFuture<>();
        copying.put(vm.name(), going);
        CompletionStage<Kept> kept = MigrationTag.isOutgoing(machine.tag())
                ? CompletableFuture.failedStage(new ClusterException(
                        ErrorCode.CONFLICT, "VM " + vm.name() + " is being moved: try again once that is over"))
                : ahead(vm, machine, how)
                        .thenCompose(done -> moment.last().get())
                        .thenCompose(done -> export(vm, machine, moment, how))
                        .handle((exported, failure) -> letGo(machine)
                                .thenCompose(done -> failure == null
                                        ? CompletableFuture.completedStage(exported)
                                        : CompletableFuture.<Kept>failedStage(failure)))
                        .thenCompose(stage -> stage);
        return kept.whenComplete((done, failure) -> {
                    copying.remove(vm.name(), going);
                    going.complete(null);
                })
                .thenComposeAsync(exported -> secured(vm.spec(), machine, exported), blocking)
                .whenComplete((done, failure) -> moment.safe().run());
    }

    /** Has its worker let go of what it took to write its memory out. */
    static CompletionStage<?> letGo(RemoteMachine machine) {
        return machine.request(BaseExport.DONE, Map.of(), EXPORT_TIMEOUT).exceptionally(ofOlderWorker -> null);
    }

    private static CompletableFuture<Void> turn(String vm, CompletableFuture<Void> before) {
        return before.copy().orTimeout(WAIT.toSeconds(), TimeUnit.SECONDS).exceptionally(late -> {
            throw new ClusterException(
                    ErrorCode.TIMEOUT, "VM " + vm + " is still being kept as another base: try again later");
        });
    }

    private static CompletionStage<Kept> flushed(RemoteMachine machine, Kept kept) {
        return FrozenDisks.flush(machine).thenApply(done -> kept);
    }

    private CompletionStage<?> tidied(ResolvedSpec vm, RemoteMachine machine, Kept kept, Saved saved) {
        if (kept.layers() == null) {
            return CompletableFuture.completedStage(null);
        }
        return saved == null
                ? FrozenDisks.thaw(vm.name(), machine, kept.layers())
                : disks.lieOn(vm, machine, kept.layers(), saved.roots());
    }

    private CompletionStage<Void> await(
            String vm, RemoteMachine machine, String line, CompletableFuture<?> ready, long endNs) {
        return machine.status()
                .thenApplyAsync(
                        status -> {
                            if (status.phase() == Phase.ENDED || status.phase() == Phase.FAILED) {
                                throw new ClusterException(
                                        ErrorCode.REFUSED,
                                        "VM " + vm + " ended before it could be kept (" + status.reason()
                                                + "): give it a command that goes on");
                            }
                            boolean told = ready.isDone() && !ready.isCompletedExceptionally();
                            if (!told && System.nanoTime() > endNs) {
                                throw new ClusterException(
                                        ErrorCode.TIMEOUT,
                                        "VM " + vm + " did not print the line '" + line + "' within " + WAIT.toSeconds()
                                                + " s: look at 'stardust logs " + vm
                                                + "', or name another by --save-when");
                            }
                            return told || printed(vm, line);
                        },
                        blocking)
                .thenCompose(seen -> seen
                        ? CompletableFuture.completedFuture(null)
                        : Hosts.later(POLL, () -> await(vm, machine, line, ready, endNs)));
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

    /** What a worker of an older version does not do ahead it does in time. */
    private CompletionStage<?> ahead(VmRecord vm, RemoteMachine machine, Keeping how) {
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

    /** The guest stands still no longer than its worker needs to write its pages out. */
    private CompletionStage<Kept> export(VmRecord vm, RemoteMachine machine, Moment moment, Keeping how) {
        Path folder = folder(vm.name());
        return Pauses.take(machine, folder, DataLayout.segments(data), how.disksAlone(), exportTimeout(vm))
                .handle((taken, failure) -> moment.goesOn().get().thenApply(told -> {
                    if (failure != null) {
                        throw new IllegalStateException(
                                "the VM could not be written out: " + Causes.text(failure), failure);
                    }
                    return new Kept(folder, new MachineState(taken.state()), taken.layers(), taken.pausedUs());
                }))
                .thenCompose(stage -> stage);
    }

    @Override
    public CompletionStage<Saved> saveDisks(VmRecord vm, Keeping how) {
        CompletableFuture<Void> over = new CompletableFuture<>();
        CompletableFuture<Void> before = lineUp(vm.name(), over);
        return turn(vm.name(), before)
                .thenCompose(free -> host.get(() -> savedDisks(vm, how)))
                .whenComplete((done, failure) -> leave(vm.name(), before, over));
    }

    /** Gives what ends when those before are over. */
    private CompletableFuture<Void> lineUp(String vm, CompletableFuture<Void> over) {
        var unused = over.thenRun(
                chunks.store().lease()::close); // Until its disks lie on the new chunks nothing may name these.
        return Objects.requireNonNullElseGet(last.put(vm, over), () -> CompletableFuture.completedFuture(null));
    }

    /** Who gave up waiting leaves the disks to who has them. */
    private void leave(String vm, CompletableFuture<Void> before, CompletableFuture<Void> over) {
        var unused = before.thenRun(() -> {
            last.remove(vm, over);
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
            host.replicas().ifPresent(copies -> copies.bringHere(order.volume()));
            NativeFile held = volumes.hold(wanted); // A VM may have been on its way before the order came.
            try (held) {
                if (order.verb() != VolumeOrder.Verb.REPLACE) {
                    wanted = wanted.now(
                            disks.seal(volumes.layers(order.volume()), ring).hex());
                    ring.sync();
                }
                if (!read) {
                    // Also what was only kept: on its chunks it takes its room once.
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

    /** A volume that begins empty has no manifest. */
    private static String hexOrNull(ChunkId root) {
        return root.isZero() ? null : root.hex();
    }

    /** All are frozen before the first is read: the VM may be started at any time. */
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
            String now = atRest(vm, kept.size(), layers, sink);
            kept.add(disk.savedAs(now == null ? disk.manifest() : now));
        }
        List<VolumeMount> volumes = new ArrayList<>();
        for (VolumeMount volume : spec.extras().volumes()) {
            String now = atRest(vm, kept.size() + volumes.size(), layers, sink);
            volumes.add(now == null ? volume : volume.now(now));
        }
        return new Saved(null, host.made(spec).saved(kept, volumes, null, null), sink.storedBytes(), 0, "");
    }

    /** Makes chunks of a frozen disk, and has it lie on them; null if it is as it began. */
    private String atRest(VmRecord vm, int disk, List<Integer> layers, ChunkSink sink) throws IOException {
        int layer = layers.get(disk);
        if (layer == 0) {
            return null;
        }
        ChunkId now = disks.seal(host.layers(vm.spec(), disk, layer).below(layer), sink);
        sink.sync();
        host.lieOn(vm.spec(), disk, layer, now);
        return now.hex();
    }

    /** What was written out and frozen is there also when the VM is removed at the next moment. */
    private CompletionStage<Kept> secured(ResolvedSpec vm, RemoteMachine machine, Kept kept) {
        Path safe = DataLayout.temporary(data).resolve("kept-" + UUID.randomUUID());
        try {
            Files.createDirectories(safe.getParent());
            Files.move(kept.folder(), safe);
            for (int i = 0; kept.layers() != null && i < kept.layers().length; i++) {
                if (kept.layers()[i] > 0) {
                    disks.link(vm, i, kept.layers()[i], safe);
                }
            }
            return CompletableFuture.completedStage(new Kept(safe, kept.state(), kept.layers(), kept.pausedUs()));
        } catch (IOException e) {
            delete(safe);
            CompletionStage<?> thawed = kept.layers() == null
                    ? CompletableFuture.completedStage(null)
                    : FrozenDisks.thaw(vm.name(), machine, kept.layers());
            return thawed.thenApply(done -> {
                throw new UncheckedIOException("cannot keep what VM " + vm.name() + " was: " + e.getMessage(), e);
            });
        }
    }

    private Saved store(VmRecord vm, Kept kept, Keeping how) {
        try {
            return stored(vm, kept, how);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot keep the base: " + e.getMessage(), e);
        }
    }

    private static void delete(Path folder) {
        try {
            FileTree.delete(folder);
        } catch (IOException e) {
            LOG.warn("memory of a VM is left in {}: {}", folder, e.getMessage());
        }
    }

    private Path folder(String vm) {
        return host.folder(vm).resolve("base");
    }

    private Saved stored(VmRecord vm, Kept kept, Keeping how) throws IOException {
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

    /** One of KVM fits a chunk; one of QEMU is a file of its own. */
    private String state(Kept kept, VmRecord vm, ChunkSink sink) throws IOException {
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

    private static Manifest memory(Kept kept, int memoryMib, ChunkSink sink) throws IOException {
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

    private ChunkId disk(VmRecord vm, int index, Kept kept, ChunkSink sink) throws IOException {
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
