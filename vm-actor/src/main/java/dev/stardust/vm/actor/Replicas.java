package dev.stardust.vm.actor;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.RingTier;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.Sealer;
import dev.stardust.chunk.volume.WriteBatch;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ReplicaEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.disk.Outbox;
import dev.stardust.vm.spec.VolumeMount;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Keeps what guests flush to replicated volumes in the ring, and its name in the registry. The registry takes it only from the host and
 * epoch that the VM has: that is what keeps a VM of before from writing. For any thread.
 */
public final class Replicas implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Replicas.class);
    private static final long LOOK_MS = 1_000;
    private static final int THREADS = 2;

    /** Batches become part of the base when they are so many, or so long: another host has to make them all. */
    private static final int FOLD_BATCHES = 256;

    private static final long FOLD_BYTES = 64 << 20;

    private final String self;
    private final Catalog catalog;
    private final ChunkNode chunks;
    private final LocalVmHost host;
    private final BaseSaver saver;
    private final Path temporary;
    private final ExecutorService threads = Executors.newCachedThreadPool(Daemons.named("replicas"));
    private final ScheduledExecutorService clock = Daemons.one("replicas-clock");

    /** By their names, those that VMs here write to. */
    private final Map<String, Shipment> volumes = new ConcurrentHashMap<>();

    /** A volume and who writes to it. Its monitor is held while its files or its head change. */
    private static final class Shipment {
        private final AtomicBoolean queued = new AtomicBoolean();
        private final AtomicBoolean folding = new AtomicBoolean();
        private VmRecord writer;
        private boolean failing;

        /** Counts the starts of VMs with it: each begins another chain of batches. */
        private int starts;
    }

    /** @param temporary a folder for files in between */
    public Replicas(String self, Catalog catalog, ChunkNode chunks, LocalVmHost host, BaseSaver saver, Path temporary) {
        this.self = self;
        this.catalog = catalog;
        this.chunks = chunks;
        this.host = host;
        this.saver = saver;
        this.temporary = temporary;
        Daemons.every(clock, LOOK_MS, "copying volumes", this::look);
    }

    private static Stream<VolumeMount> written(ResolvedSpec vm) {
        return vm.extras().volumes().stream().filter(volume -> !volume.readOnly());
    }

    /** Goes on for a VM that has run on without its node. */
    void resume(VmRecord vm) {
        written(vm.spec()).filter(volume -> volume.replicated() != null).forEach(volume -> {
            Shipment shipment = volumes.computeIfAbsent(volume.name(), name -> new Shipment());
            synchronized (shipment) {
                shipment.writer = vm;
            }
        });
    }

    /** Makes the volumes of a VM that is about to start and their copies alike. */
    CompletionStage<Void> prepare(VmRecord vm) {
        if (vm.spec().extras().volumes().isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        return CompletableFuture.runAsync(
                () -> vm.spec().extras().volumes().forEach(volume -> prepare(vm, volume)), threads);
    }

    private void prepare(VmRecord vm, VolumeMount volume) {
        String name = volume.name();
        if (volume.replicated() == null
                && catalog.now().find(Kind.REPLICAS, name).isEmpty()) {
            return;
        }
        Shipment shipment = volumes.computeIfAbsent(name, none -> new Shipment());
        synchronized (shipment) {
            shipment.writer = null;
            shipment.starts++;
            bringHere(name);
            if (volume.replicated() != null) {
                // This host's copy may have what was never flushed, and the guest will build on that.
                String base = done(saver.atVolume(
                        new VolumeOrder(VolumeOrder.Verb.KEEP, name, volume.sizeMib(), volume.content(), null), false));
                done(write(vm, name, before -> ReplicaEntry.of(self, base)));
                shipment.writer = vm;
            } else if (!volume.readOnly()) {
                done(forget(name));
            }
        }
    }

    /** Makes a volume of its copy, if that is newer than what is here. Blocks. */
    void bringHere(String volume) {
        if (catalog.now().find(Kind.REPLICAS, volume).isEmpty()) {
            return;
        }
        ReplicaEntry copy = done(catalog.current()).find(Kind.REPLICAS, volume).orElse(null);
        if (copy == null
                || (copy.holder().equals(self) && Files.exists(host.volumes().folder(volume)))) {
            return;
        }
        WriterLease lease = chunks.store().lease();
        try (lease) {
            String base = fold(copy);
            host.volumes().fill(new VolumeMount(volume, "", false, 0).now(base), true, chunks.tier());
            done(rebase(volume, base));
        } catch (IOException e) {
            throw new UncheckedIOException("volume " + volume + " cannot be made of its copy: " + e.getMessage(), e);
        }
    }

    /** A volume at rest has that content now: so has its copy, if there is one. */
    CompletionStage<Void> rebase(String volume, String base) {
        if (catalog.now().find(Kind.REPLICAS, volume).isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        return catalog.change(
                "copying volume " + volume,
                picture -> new Change<>(
                        List.of(picture.unchanged(Kind.VOLUMES, volume)),
                        picture.find(Kind.VOLUMES, volume)
                                        .filter(entry -> entry.host().equals(self))
                                        .isEmpty()
                                ? List.of()
                                : List.of(
                                        base == null
                                                ? Kind.REPLICAS.delete(volume)
                                                : Kind.REPLICAS.put(volume, ReplicaEntry.of(self, base))),
                        null));
    }

    /** A volume's copy is of no use any more. */
    CompletionStage<Void> forget(String volume) {
        return rebase(volume, null);
    }

    /** A worker may have written. Returns at once. */
    public void look() {
        volumes.forEach((name, shipment) -> {
            if (Files.exists(outbox(name), LinkOption.NOFOLLOW_LINKS) && shipment.queued.compareAndSet(false, true)) {
                threads.execute(() -> ship(name, shipment));
            }
        });
    }

    private Path outbox(String volume) {
        return host.volumes().folder(volume).resolve(Outbox.FILE);
    }

    /** A batch that is shipped twice, after a crash, writes the same twice. */
    private void ship(String volume, Shipment shipment) {
        synchronized (shipment) {
            shipment.queued.set(false);
            Path file = outbox(volume);
            if (shipment.writer == null || !Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
                return;
            }
            WriterLease lease = chunks.store().lease();
            try (lease) {
                ReplicaEntry before = catalog.now().require(Kind.REPLICAS, "volume", volume);
                long bytes = Files.size(file);
                String batch = store(file, before.head());
                ReplicaEntry after = done(write(shipment.writer, volume, now -> {
                    if (now == null || !Objects.equals(now.head(), before.head())) {
                        throw new ClusterException(ErrorCode.CONFLICT, "its copy has changed meanwhile");
                    }
                    return now.plus(self, batch, bytes);
                }));
                Files.delete(file);
                shipment.failing = false;
                done(catalog.current());
                if ((after.batches() >= FOLD_BATCHES || after.bytes() >= FOLD_BYTES)
                        && shipment.folding.compareAndSet(false, true)) {
                    int starts = shipment.starts;
                    threads.execute(() -> shorten(volume, shipment, starts, after));
                }
            } catch (IOException | RuntimeException e) {
                LOG.atLevel(shipment.failing ? Level.DEBUG : Level.WARN)
                        .log("what was written to volume {} has no copy yet: {}", volume, Causes.text(e));
                shipment.failing = true;
            }
        }
    }

    private String store(Path file, String previous) throws IOException {
        RingTier ring = chunks.tier();
        try (InputStream writes = Files.newInputStream(file, LinkOption.NOFOLLOW_LINKS)) {
            ChunkId batch = WriteBatch.store(writes, ReplicaEntry.id(previous), ring);
            ring.sync();
            return batch.hex();
        }
    }

    private void shorten(String volume, Shipment shipment, int starts, ReplicaEntry earlier) {
        WriterLease lease = chunks.store().lease();
        try (lease) {
            String folded = fold(earlier);
            synchronized (shipment) {
                if (starts == shipment.starts) {
                    done(write(
                            shipment.writer,
                            volume,
                            now -> now.base().equals(earlier.base()) && now.batches() >= earlier.batches()
                                    ? now.after(earlier, folded)
                                    : now));
                }
            }
        } catch (IOException | RuntimeException e) {
            LOG.warn("the copy of volume {} stays as long as it is: {}", volume, Causes.text(e));
        } finally {
            shipment.folding.set(false);
        }
    }

    /** The manifest of a copy with all its batches. */
    private String fold(ReplicaEntry copy) throws IOException {
        if (copy.batches() == 0) {
            return copy.base();
        }
        RingTier ring = chunks.tier();
        ChunkId root = ChunkId.ofHex(copy.base());
        Manifest base = ManifestStore.read(root, ring);
        Path delta = Files.createDirectories(temporary).resolve("fold-" + UUID.randomUUID());
        try (DeltaVolume disk = DeltaVolume.open(delta, ManifestVolume.of(base, ring), root)) {
            for (Map.Entry<ChunkId, WriteBatch> batch : copy.chain(ring)) {
                done(ring.bring(batch.getValue().chunks()));
                batch.getValue().replay(ring, disk);
            }
            ChunkId folded = ManifestStore.write(Sealer.seal(base, disk, ring, THREADS), ring);
            ring.sync();
            return folded.hex();
        } finally {
            Files.deleteIfExists(delta);
        }
    }

    private CompletionStage<ReplicaEntry> write(VmRecord writer, String volume, UnaryOperator<ReplicaEntry> next) {
        return catalog.change(
                "copying volume " + volume,
                picture ->
                        ReplicaEntry.change(picture, volume, writer.name(), new Placement(self, writer.epoch()), next));
    }

    private static <T> T done(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }

    @Override
    public void close() {
        clock.shutdownNow();
        threads.shutdown();
    }
}
