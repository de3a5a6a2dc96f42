package dev.stardust.vm.storage;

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
import dev.stardust.cluster.kv.Change;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReplicaEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VolumeEntry;
import dev.stardust.vm.storage.mirror.HostMirrors;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/**
 * Starts the replication of volumes. A volume of an earlier release may have a replica in the chunk store instead of a mirror: it is
 * rebuilt from that replica if necessary, and then becomes a mirror. Thread-safe.
 */
public final class VolumeReplicator {

    private static final int THREADS = 2;

    private final String self;
    private final StateCache stateCache;
    private final ChunkNode chunks;
    private final HostVolumes volumes;
    private final HostMirrors mirrors;

    private final Path temporary;

    /**
     * @param self this host's id
     * @param temporary a directory for temporary files
     */
    public VolumeReplicator(
            String self,
            StateCache stateCache,
            ChunkNode chunks,
            HostVolumes volumes,
            HostMirrors mirrors,
            Path temporary) {
        this.self = self;
        this.stateCache = stateCache;
        this.chunks = chunks;
        this.volumes = volumes;
        this.mirrors = mirrors;

        this.temporary = temporary;
    }

    /** Starts the replication of a starting VM's volumes. The caller has acquired those that are mirrors. */
    public CompletionStage<Void> prepare(ResolvedSpec spec) {
        if (spec.extras().volumes().isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        return CompletableFuture.runAsync(
                () -> spec.extras().volumes().stream().filter(this::lacksMirror).forEach(this::beginMirror),
                Background.shared().executor("replicas"));
    }

    private boolean lacksMirror(VolumeMount volume) {
        ClusterState state = stateCache.now();
        boolean replicated = volume.replicated() != null
                || state.find(Kind.REPLICAS, volume.name()).isPresent()
                || state.find(Kind.VOLUMES, volume.name())
                        .map(VolumeEntry::replicated)
                        .isPresent();
        return replicated && state.find(Kind.MIRRORS, volume.name()).isEmpty();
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
        if (stateCache.now().find(Kind.REPLICAS, volume).isEmpty()) {
            return;
        }
        ClusterState state = await(stateCache.current());
        ReplicaEntry copy = state.find(Kind.REPLICAS, volume).orElse(null);
        // While two hosts have the volume, both have the same content, and only one can be the holder.
        boolean onTwoHosts =
                state.find(Kind.VOLUMES, volume).map(VolumeEntry::copyOn).isPresent();
        if (copy == null || ((onTwoHosts || copy.holder().equals(self)) && Files.exists(volumes.directory(volume)))) {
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
        if (stateCache.now().find(Kind.REPLICAS, volume).isEmpty()) {
            return CompletableFuture.completedStage(null);
        }
        return stateCache.change(
                "replicating volume " + volume,
                state -> new Change<>(
                        List.of(state.unchanged(Kind.VOLUMES, volume)),
                        state.find(Kind.VOLUMES, volume)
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

    private static <T> T await(CompletionStage<T> stage) {
        return stage.toCompletableFuture().join();
    }

    /** Whether the cluster has a replica of a volume. */
    boolean has(String volume) {
        return stateCache.now().find(Kind.REPLICAS, volume).isPresent();
    }
}
