package dev.stardust.vm.actor;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkSink;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.ExtentMap;
import dev.stardust.chunk.volume.MachineDisk;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.disk.DiskOps;
import dev.stardust.vm.worker.RemoteMachine;
import dev.stardust.vm.worker.WorkerException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The disks of running VMs whose top layers were frozen: chunks are made of what was frozen, and then take its place. Layers are numbered
 * as in {@link DiskLayers}; 0 stands for a disk that was not frozen.
 */
final class FrozenDisks {
    private static final Logger LOG = LoggerFactory.getLogger(FrozenDisks.class);
    private static final Duration TIMEOUT = Duration.ofMinutes(2);
    private static final int THREADS = 2;

    /** A machine that is over lets go of its disks a moment later. */
    private static final long LETS_GO_NS = TimeUnit.SECONDS.toNanos(10);

    private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(100);

    private final LocalVmHost host;
    private final ChunkNode chunks;
    private final Executor blocking;

    FrozenDisks(LocalVmHost host, ChunkNode chunks, Executor blocking) {
        this.host = host;
        this.chunks = chunks;
        this.blocking = blocking;
    }

    /** Has the next layers made ahead; they are made in time without this, too. */
    static CompletionStage<?> prepare(RemoteMachine machine) {
        return machine.request(DiskOps.PREPARE, Map.of(), TIMEOUT).exceptionally(failure -> null);
    }

    /** Makes what was frozen readable; that of a machine that is over is. */
    static CompletionStage<?> flush(RemoteMachine machine) {
        return machine.request(DiskOps.FLUSH, Map.of(), TIMEOUT).exceptionally(failure -> {
            if (Causes.of(failure) instanceof WorkerException e && e.code() == WorkerException.Code.NO_SUCH_VM) {
                return null;
            }
            throw new CompletionException(failure);
        });
    }

    /** Freezes a disk that no machine has, so that one may have it from then on; gives 0 if it is as it began. */
    int freeze(ResolvedSpec vm, int disk) throws IOException {
        DiskLayers layers = host.layers(vm, disk, 0);
        if (!Files.exists(layers.delta())) {
            return 0;
        }
        Manifest before = ground(layers);
        long endNs = System.nanoTime() + LETS_GO_NS;
        while (true) {
            try (MachineDisk all =
                    MachineDisk.open(layers, map -> ManifestVolume.of(before, chunks.tier()), MachineDisk.Use.WRITE)) {
                return all.freeze();
            } catch (IOException e) {
                if (System.nanoTime() > endNs) {
                    throw e;
                }
                LockSupport.parkNanos(POLL_NS);
            }
        }
    }

    /** Gives another folder the files of what lies below a layer. */
    void link(ResolvedSpec vm, int disk, int layer, Path folder) throws IOException {
        DiskLayers frozen = host.layers(vm, disk, layer).below(layer);
        for (int n = 0; n <= frozen.top(); n++) {
            for (Path file : List.of(frozen.extents(n), frozen.delta(n))) {
                boolean map = file.equals(frozen.extents(n));
                DiskLayers linked = VmDisks.layers(folder, disk);
                if (Files.exists(file)) {
                    Files.createLink(map ? linked.extents(n) : linked.delta(n), file);
                }
            }
        }
    }

    /** Makes chunks of frozen layers; the id of their manifest. They are durable after the sink's next sync. */
    ChunkId seal(DiskLayers frozen, ChunkSink sink) throws IOException {
        Manifest before = ground(frozen);
        try (MachineDisk below =
                MachineDisk.open(frozen, map -> ManifestVolume.of(before, chunks.tier()), MachineDisk.Use.FROZEN)) {
            ChunkSink both = new HereToo(sink, chunks.store());
            return ManifestStore.write(below.seal(before, both, THREADS), both);
        }
    }

    private Manifest ground(DiskLayers layers) throws IOException {
        ExtentMap map = ExtentMap.open(layers.extents(layers.ground()));
        return map.manifest().isZero()
                ? Manifest.builder(map.sizeBytes()).build()
                : ManifestStore.read(map.manifest(), chunks.tier());
    }

    /** Keeps what the disk is to read from then on, whichever hosts the ring keeps it on. */
    private record HereToo(ChunkSink ring, ChunkStore store) implements ChunkSink {
        @Override
        public int put(ChunkId id, ByteBuffer raw) throws IOException {
            int stored = ring.put(id, raw);
            store.put(id, raw);
            return stored;
        }

        @Override
        public void sync() throws IOException {
            ring.sync();
            store.sync();
        }
    }

    /** Lets chunks take the place of what was frozen. Where that fails the disk takes more room, and works as well. */
    CompletionStage<?> lieOn(ResolvedSpec vm, RemoteMachine machine, int[] layers, List<ChunkId> roots) {
        return each(vm.name(), layers, disk -> CompletableFuture.runAsync(
                        () -> {
                            try {
                                host.lieOn(vm, disk, layers[disk], roots.get(disk));
                            } catch (IOException e) {
                                throw new UncheckedIOException(e);
                            }
                        },
                        blocking)
                .thenCompose(made -> machine.request(DiskOps.REBASE, new DiskOps.Layer(disk, layers[disk]), TIMEOUT)));
    }

    /** Takes the layers away again: no chunks came of what was frozen. */
    static CompletionStage<?> thaw(String vm, RemoteMachine machine, int[] layers) {
        return each(vm, layers, disk -> machine.request(DiskOps.THAW, new DiskOps.Layer(disk, layers[disk]), TIMEOUT));
    }

    @FunctionalInterface
    private interface Step {
        CompletionStage<?> of(int disk);
    }

    private static CompletionStage<?> each(String vm, int[] layers, Step step) {
        CompletionStage<?> done = CompletableFuture.completedStage(null);
        for (int i = 0; i < layers.length; i++) {
            int disk = i;
            if (layers[disk] > 0) {
                done = done.thenCompose(before -> step.of(disk)).handle((all, failure) -> {
                    if (failure != null && !isGone(Causes.of(failure))) {
                        LOG.warn("disk {} of VM {} keeps a layer more: {}", disk, vm, Causes.text(failure));
                    }
                    return null;
                });
            }
        }
        return done;
    }

    /** Whether the VM was removed meanwhile, as those of one short command are. */
    private static boolean isGone(Throwable cause) {
        return cause instanceof NoSuchFileException
                || cause.getCause() instanceof NoSuchFileException
                || (cause instanceof WorkerException e && e.code() == WorkerException.Code.NO_SUCH_VM);
    }
}
