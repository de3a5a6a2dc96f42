package dev.stardust.vm.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.chunk.volume.DeltaVolume;
import dev.stardust.chunk.volume.ManifestVolume;
import dev.stardust.chunk.volume.Sealer;
import dev.stardust.chunk.volume.WriteBatch;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.registry.Change;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.DiskReplicas;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.ReplicaEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.disk.Outbox;
import dev.stardust.vm.disk.OutboxFile;
import dev.stardust.vm.mirror.host.HostMirrors;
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
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Starts the replication of volumes. While the cluster has hosts without mirrors, it also stores the writes that guests
 * flush in the cluster's chunk store, and records the latest batch in the cluster state. The cluster state accepts a
 * batch only from the VM's current host and epoch, which fences off a stale copy of the VM. Thread-safe.
 */
public final class VolumeReplicator implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(VolumeReplicator.class);
    private static final long POLL_INTERVAL_MS = 1_000;
    private static final int THREADS = 2;

    /**
     * Batches are merged into the base manifest at this count or total size, because a failover must replay all of
     * them.
     */
    private static final int COMPACT_BATCHES = 256;

    private static final long COMPACT_BYTES = 64 << 20;

    private final String self;
    private final Catalog catalog;
    private final ChunkNode chunks;
    private final HostVolumes volumes;
    private final HostMirrors mirrors;
    private final Function<VolumeMount, CompletionStage<String>> snapshot;
    private final Path temporary;
    private final Lane threads = Background.shared().lane("replicas", Lane.UNLIMITED);
    private final Lane clock = Background.shared().lane("replicas-clock");

    /** The replicated volumes and disks that VMs on this host write to, by the name of their replica. */
    private final Map<String, Replication> replications = new ConcurrentHashMap<>();

    /** The replication state of one volume. Its monitor is held while the volume's files or latest batch change. */
    private static final class Replication {
        private final AtomicBoolean queued = new AtomicBoolean();
        private final AtomicBoolean folding = new AtomicBoolean();
        private final Path outbox;
        private Writer writer;
        private boolean failing;

        /** Counts VM starts with this volume. Each start begins a new chain of batches. */
        private int starts;

        Replication(Path outbox) {
            this.outbox = outbox;
        }
    }

    /** The VM that writes to a volume, and the epoch of its placement on this host. */
    private record Writer(String name, long epoch) {}

    /**
     * Starts the replicator.
     *
     * @param self this host's id
     * @param snapshot stores a volume's current content as chunks and returns its manifest
     * @param temporary a directory for temporary files
     */
    public VolumeReplicator(
            String self,
            Catalog catalog,
            ChunkNode chunks,
            HostVolumes volumes,
            HostMirrors mirrors,
            Function<VolumeMount, CompletionStage<String>> snapshot,
            Path temporary) {
        this.self = self;
        this.catalog = catalog;
        this.chunks = chunks;
        this.volumes = volumes;
        this.mirrors = mirrors;
        this.snapshot = snapshot;
        this.temporary = temporary;
        clock.every(POLL_INTERVAL_MS, "replicating volumes", this::poll);
    }

    private static Stream<VolumeMount> written(ResolvedSpec vm) {
        return vm.extras().volumes().stream().filter(volume -> !volume.readOnly());
    }

    /** Resumes replication for a VM that is already running, for example after a restart of the node. */
    public void resume(ResolvedSpec spec, long epoch) {
        written(spec)
                .filter(volume -> volume.replicated() != null && !mirrors.isMirrored(volume.name()))
                .forEach(volume -> resume(spec.name(), epoch, volume.name(), outbox(volume.name())));
    }

    /** Resumes the replication of one volume or disk. */
    void resume(String vm, long epoch, String replica, Path outbox) {
        Replication replication = replications.computeIfAbsent(replica, name -> new Replication(outbox));
        synchronized (replication) {
            replication.writer = new Writer(vm, epoch);
        }
    }

    /** Begins a new chain of batches for a disk that no machine has open. {@code base} is its whole content. Blocks. */
    void begin(String vm, long epoch, String replica, Path outbox, String base) throws IOException {
        // A disk of another image has used the same file under another name.
        replications
                .entrySet()
                .removeIf(other -> other.getValue().outbox.equals(outbox)
                        && !other.getKey().equals(replica));
        Replication replication = replications.computeIfAbsent(replica, name -> new Replication(outbox));
        synchronized (replication) {
            replication.writer = null;
            replication.starts++;
            Files.deleteIfExists(outbox);
            Writer writer = new Writer(vm, epoch);
            await(write(writer, replica, before -> ReplicaEntry.of(self, base)));
            replication.writer = writer;
        }
    }

    /** Replaces the base of a replica in use by one with the same content. Blocks. */
    void replaceBase(String replica, BaseChange change) throws IOException {
        Replication replication = replications.get(replica);
        synchronized (replication) {
            String base = change.apply(await(catalog.current())
                    .find(Kind.REPLICAS, replica)
                    .orElseThrow(() -> missing(replica))
                    .base());
            await(write(
                    replication.writer,
                    replica,
                    now -> new ReplicaEntry(self, base, now.head(), now.since(), now.bytes(), now.batches())));
        }
    }

    /** Computes a manifest from another. */
    interface BaseChange {
        String apply(String base) throws IOException;
    }

    /** Stops watching the replicas whose names start with this. */
    void release(String prefix) {
        replications.keySet().removeIf(name -> name.startsWith(prefix));
    }

    /** Stops watching a disk or volume that becomes a mirror. No flush has confirmed the writes in its outbox. */
    public void end(String replica) throws IOException {
        Replication replication = replications.remove(replica);
        if (replication != null) {
            synchronized (replication) {
                replication.writer = null;
                Files.deleteIfExists(replication.outbox);
            }
        }
    }

    /** Starts the replication of a starting VM's volumes. The caller has acquired those that are mirrors. */
    public CompletionStage<Void> prepare(ResolvedSpec spec, long epoch) {
        Writer vm = new Writer(spec.name(), epoch);
        if (spec.extras().volumes().isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        return CompletableFuture.runAsync(
                () -> spec.extras().volumes().forEach(volume -> prepare(vm, volume)), threads);
    }

    private void prepare(Writer vm, VolumeMount volume) {
        String name = volume.name();
        Picture picture = catalog.now();
        boolean replicated = volume.replicated() != null
                || picture.find(Kind.REPLICAS, name).isPresent()
                || picture.find(Kind.VOLUMES, name).map(VolumeEntry::replicated).isPresent();
        if (!replicated || picture.find(Kind.MIRRORS, name).isPresent()) {
            return;
        }
        if (mirrors.areEnabled()) {
            beginMirror(volume);
            return;
        }
        Replication replication = replications.computeIfAbsent(name, none -> new Replication(outbox(name)));
        synchronized (replication) {
            replication.writer = null;
            replication.starts++;
            restoreIfStale(name);
            if (volume.replicated() != null) {
                // The local volume may contain writes that were never flushed, and the guest will build on them.
                String base = await(snapshot.apply(volume));
                await(write(vm, name, before -> ReplicaEntry.of(self, base)));
                replication.writer = vm;
            } else if (!volume.readOnly()) {
                await(forget(name));
            }
        }
    }

    private void beginMirror(VolumeMount volume) {
        restoreIfStale(volume.name());
        if (!mirrors.owns(volume.name())) {
            return; // This host has only a read-only copy.
        }
        try (HostMirrors.Hold mirror = mirrors.hold(volume.name())) {
            volumes.disk(volume);
            mirror.begin(null);
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }

    /** Rebuilds a volume from its replica, if the replica is newer than the local data. Blocks. */
    public void restoreIfStale(String volume) {
        if (catalog.now().find(Kind.REPLICAS, volume).isEmpty()) {
            return;
        }
        Picture picture = await(catalog.current());
        ReplicaEntry copy = picture.find(Kind.REPLICAS, volume).orElse(null);
        // While two hosts have the volume, both have the same content, and only one can be the holder.
        boolean onTwoHosts =
                picture.find(Kind.VOLUMES, volume).map(VolumeEntry::copyOn).isPresent();
        if (copy == null || ((onTwoHosts || copy.holder().equals(self)) && Files.exists(volumes.folder(volume)))) {
            return;
        }
        WriterLease lease = chunks.store().lease();
        try (lease) {
            String base = merge(copy);
            volumes.fill(new VolumeMount(volume, "", false, 0).now(base), true, chunks.tier());
            await(rebase(volume, base));
        } catch (IOException e) {
            throw new UncheckedIOException(
                    "cannot restore volume " + volume + " from its replica: " + e.getMessage(), e);
        }
    }

    /** Sets the content of an unused volume's replica, if it has one. */
    CompletionStage<Void> rebase(String volume, String base) {
        if (catalog.now().find(Kind.REPLICAS, volume).isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        return catalog.change(
                "replicating volume " + volume,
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

    /** Deletes a volume's replica. */
    public CompletionStage<Void> forget(String volume) {
        return rebase(volume, null);
    }

    /** Starts to replicate any new writes from the workers. Does not block. */
    public void poll() {
        replications.forEach((name, replication) -> {
            if (Files.exists(replication.outbox, LinkOption.NOFOLLOW_LINKS)
                    && replication.queued.compareAndSet(false, true)) {
                threads.execute(() -> replicate(name, replication));
            }
        });
    }

    private Path outbox(String volume) {
        return volumes.folder(volume).resolve(Outbox.FILE);
    }

    /** Sending a batch twice after a crash is harmless, because it repeats the same writes. */
    private void replicate(String volume, Replication replication) {
        synchronized (replication) {
            replication.queued.set(false);
            Path file = replication.outbox;
            if (replication.writer == null || !Files.isRegularFile(file, LinkOption.NOFOLLOW_LINKS)) {
                return;
            }
            WriterLease lease = chunks.store().lease();
            try (lease) {
                ReplicaEntry before = catalog.now().find(Kind.REPLICAS, volume).orElseThrow(() -> missing(volume));
                long bytes = Files.size(file);
                String batch = store(file, before.head());
                ReplicaEntry after = await(write(replication.writer, volume, now -> {
                    if (now == null || !Objects.equals(now.head(), before.head())) {
                        throw new ClusterException(ErrorCode.CONFLICT, "the replica was changed concurrently");
                    }
                    return now.plus(self, batch, bytes);
                }));
                Files.delete(file);
                replication.failing = false;
                await(catalog.current());
                if ((after.batches() >= COMPACT_BATCHES || after.bytes() >= COMPACT_BYTES)
                        && replication.folding.compareAndSet(false, true)) {
                    int starts = replication.starts;
                    threads.execute(() -> compact(volume, replication, starts, after));
                }
            } catch (IOException | RuntimeException e) {
                LOG.atLevel(replication.failing ? Level.DEBUG : Level.WARN)
                        .log(
                                "the latest writes to {} are not replicated yet: {}",
                                DiskReplicas.describe(volume),
                                Causes.text(e));
                replication.failing = true;
            }
        }
    }

    private static ClusterException missing(String replica) {
        return new ClusterException(
                ErrorCode.NOT_FOUND, DiskReplicas.describe(replica) + " has no replica: restart its VM");
    }

    private String store(Path file, String previous) throws IOException {
        ChunkTier ring = chunks.tier();
        try (InputStream writes = OutboxFile.read(file)) {
            ChunkId batch = WriteBatch.store(writes, ReplicaEntry.id(previous), ring);
            ring.sync();
            return batch.hex();
        }
    }

    private void compact(String volume, Replication replication, int starts, ReplicaEntry earlier) {
        WriterLease lease = chunks.store().lease();
        try (lease) {
            String folded = merge(earlier);
            synchronized (replication) {
                if (starts == replication.starts) {
                    await(write(
                            replication.writer,
                            volume,
                            now -> now.base().equals(earlier.base()) && now.batches() >= earlier.batches()
                                    ? now.after(earlier, folded)
                                    : now));
                }
            }
        } catch (IOException | RuntimeException e) {
            LOG.warn("cannot compact the replica of {}: {}", DiskReplicas.describe(volume), Causes.text(e));
        } finally {
            replication.folding.set(false);
        }
    }

    /** Merges all batches of a replica into its base, and returns the resulting manifest. */
    String merge(ReplicaEntry copy) throws IOException {
        if (copy.batches() == 0) {
            return copy.base();
        }
        ChunkTier ring = chunks.tier();
        ChunkId root = ChunkId.ofHex(copy.base());
        Manifest base = ManifestStore.read(root, ring);
        Path delta = Files.createDirectories(temporary).resolve("fold-" + UUID.randomUUID());
        try (DeltaVolume disk = DeltaVolume.open(delta, ManifestVolume.of(base, ring), root)) {
            for (Map.Entry<ChunkId, WriteBatch> batch : copy.chain(ring)) {
                await(ring.bring(batch.getValue().chunks()));
                batch.getValue().replay(ring, disk);
            }
            ChunkId folded = ManifestStore.write(Sealer.seal(base, disk, ring, THREADS), ring);
            ring.sync();
            return folded.hex();
        } finally {
            Files.deleteIfExists(delta);
        }
    }

    private CompletionStage<ReplicaEntry> write(Writer writer, String volume, UnaryOperator<ReplicaEntry> next) {
        return catalog.change(
                "replicating " + DiskReplicas.describe(volume),
                picture ->
                        ReplicaEntry.change(picture, volume, writer.name(), new Placement(self, writer.epoch()), next));
    }

    private static <T> T await(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }

    @Override
    public void close() {
        clock.shutdownNow();
        threads.shutdown();
    }

    /** Whether the cluster has a replica of a volume. */
    boolean has(String volume) {
        return catalog.now().find(Kind.REPLICAS, volume).isPresent();
    }
}
