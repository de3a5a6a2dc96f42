package dev.stardust.vm.storage;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DiskReplicas;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ReplicaEntry;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmEntry;
import dev.stardust.vm.storage.mirror.HostMirrors;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/**
 * Starts the replication of the VMs' own disks, and restores the disks that an earlier release has replicated to the chunk store.
 * Thread-safe; methods block unless they return a stage.
 */
public record DiskReplicator(
        VolumeReplicator replicator, HostMirrors mirrors, StateCache stateCache, ChunkNode chunks) {

    /**
     * Starts the replication of a starting VM's disks. The caller has acquired those that are mirrors. The disks may hold
     * writes that were never flushed.
     */
    public CompletionStage<Void> prepare(ResolvedSpec vm, long epoch) {
        if (!vm.extras().replicatesDisks()) {
            return forgetOthers(vm, epoch);
        }
        return forgetOthers(vm, epoch)
                .thenCompose(done -> inBackground(() -> {
                    for (int disk : DiskReplicas.disksOf(vm)) {
                        beginMirror(vm, disk);
                    }
                }));
    }

    private static CompletionStage<Void> inBackground(BlockingTasks.Step step) {
        return new BlockingTasks(Background.shared().executor("replicas")).run(step);
    }

    private void beginMirror(ResolvedSpec vm, int disk) throws IOException {
        String name = DiskReplicas.name(vm, disk);
        if (stateCache.now().find(Kind.MIRRORS, name).isEmpty()) {
            try (HostMirrors.Hold mirror = mirrors.hold(name)) {
                mirror.begin(ChunkId.ofHex(vm.disks().get(disk).manifest()));
            }
        }
    }

    /** Starts to replicate a new disk of a running VM. */
    public void add(ResolvedSpec vm, int disk) throws IOException {
        if (DiskReplicas.disksOf(vm).contains(disk)) {
            beginMirror(vm, disk);
        }
    }

    /** Deletes the mirrors and replicas that a VM no longer writes to, so that no failover uses them. */
    public CompletionStage<Void> forgetOthers(ResolvedSpec vm, long epoch) {
        List<String> kept = DiskReplicas.disksOf(vm).stream()
                .map(disk -> DiskReplicas.name(vm, disk))
                .toList();
        return kept.containsAll(mirrors.disksOf(vm.name()))
                ? forgetReplicas(vm, epoch, kept)
                : inBackground(() -> VmMirrors.forgetDisks(mirrors, vm.name(), kept))
                        .thenCompose(done -> forgetReplicas(vm, epoch, kept));
    }

    private CompletionStage<Void> forgetReplicas(ResolvedSpec vm, long epoch, List<String> kept) {
        Function<ClusterState, List<Op>> stale =
                state -> state.namesUnder(Kind.REPLICAS, DiskReplicas.prefixOf(vm.name())).stream()
                        .filter(name -> !kept.contains(name) && state.isAt(vm.name(), chunks.host(), epoch))
                        .map(Kind.REPLICAS::delete)
                        .toList();
        return stale.apply(stateCache.now()).isEmpty()
                ? CompletableFuture.completedStage(null)
                : stateCache.change(
                        "deleting replicas of VM " + vm.name(),
                        state -> new Change<>(
                                List.of(state.unchanged(Kind.PLACEMENTS, vm.name())), stale.apply(state), null));
    }

    /** Returns a VM that has failed over with its replicated disks; empty if it has none. A mirror keeps its manifest. */
    public Optional<ResolvedSpec> restored(ClusterState state, VmEntry vm) throws IOException {
        Map<Integer, ReplicaEntry> replicas = DiskReplicas.of(state, vm);
        List<ResolvedSpec.Disk> all = new ArrayList<>(vm.spec().disks());
        for (Map.Entry<Integer, ReplicaEntry> replica : replicas.entrySet()) {
            ResolvedSpec.Disk disk = all.get(replica.getKey());
            all.set(
                    replica.getKey(),
                    disk.savedAs(atLeastAsLarge(replicator.merge(replica.getValue()), disk.manifest())));
        }
        return !DiskReplicas.exist(state, vm)
                ? Optional.empty()
                : Optional.of(
                        vm.spec().withSystem(all, vm.spec().linux(), vm.spec().workload()));
    }

    /** Returns the manifest {@code content}, padded with zeros if the manifest {@code other} is larger. */
    private String atLeastAsLarge(String content, String other) throws IOException {
        if (content.equals(other)) {
            return content;
        }
        ChunkTier ring = chunks.tier();
        Manifest manifest = ManifestStore.read(ChunkId.ofHex(content), ring);
        long sizeBytes = ManifestStore.read(ChunkId.ofHex(other), ring).sizeBytes();
        if (manifest.sizeBytes() >= sizeBytes) {
            return content;
        }
        ChunkId larger = ManifestStore.write(manifest.sized(sizeBytes), ring);
        ring.sync();
        return larger.hex();
    }
}
