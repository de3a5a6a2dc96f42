package dev.stardust.vm.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.DiskReplicas;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ReplicaEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.stream.Collectors;

/**
 * Replicates the VMs' own disks through the {@link VolumeReplicator}. Each start of a VM rewrites its replicas from the
 * local disks, and only a failover reads them. Thread-safe; methods block unless they return a stage. Internal: not part of
 * the supported API.
 *
 * @param outboxes returns the outbox of a disk, given the VM and the disk's number
 * @param store stores the disks of a stopped VM as chunks, and returns its spec with their manifests
 */
public record DiskReplicator(
        VolumeReplicator replicator,
        Catalog catalog,
        ChunkNode chunks,
        BiFunction<String, Integer, Path> outboxes,
        Function<ResolvedSpec, CompletionStage<ResolvedSpec>> store) {
    /** Resumes replication for a guest that is already running. */
    public void resume(ResolvedSpec vm, long epoch) {
        DiskReplicas.disksOf(vm)
                .forEach(disk -> replicator.resume(
                        vm.name(), epoch, DiskReplicas.name(vm, disk), outboxes.apply(vm.name(), disk)));
    }

    /** Makes the replicas of a starting VM equal to its disks. The disks may hold writes that were never flushed. */
    public CompletionStage<Void> prepare(ResolvedSpec vm, long epoch) {
        if (!vm.extras().replicatesDisks()) {
            return forgetOthers(vm, epoch);
        }
        return catalog.holding(() -> store.apply(vm)
                        .thenAcceptAsync(
                                stored -> beginAll(vm, epoch, stored),
                                Background.shared().executor("replicas")))
                .thenCompose(begun -> forgetOthers(vm, epoch));
    }

    private void beginAll(ResolvedSpec vm, long epoch, ResolvedSpec stored) {
        try {
            for (int disk : DiskReplicas.disksOf(vm)) {
                begin(vm, epoch, disk, stored.disks().get(disk).manifest());
            }
        } catch (IOException e) {
            throw new UncheckedIOException("cannot replicate the disks of VM " + vm.name() + ": " + e.getMessage(), e);
        }
    }

    /** Starts to replicate a new disk of a running VM. */
    public void add(ResolvedSpec vm, long epoch, int disk) throws IOException {
        if (DiskReplicas.disksOf(vm).contains(disk)) {
            begin(vm, epoch, disk, vm.disks().get(disk).manifest());
        }
    }

    private void begin(ResolvedSpec vm, long epoch, int disk, String content) throws IOException {
        String base = atLeastAsLarge(content, vm.disks().get(disk).manifest());
        replicator.begin(vm.name(), epoch, DiskReplicas.name(vm, disk), outboxes.apply(vm.name(), disk), base);
    }

    /** Enlarges a replica to the size of that manifest, before its disk grows. */
    public void grow(ResolvedSpec vm, int disk, String larger) throws IOException {
        if (DiskReplicas.disksOf(vm).contains(disk)) {
            WriterLease lease = chunks.store().lease();
            try (lease) {
                replicator.replaceBase(DiskReplicas.name(vm, disk), base -> atLeastAsLarge(base, larger));
            }
        }
    }

    /** Deletes the replicas that a VM no longer writes to, so that no failover uses them. */
    public CompletionStage<Void> forgetOthers(ResolvedSpec vm, long epoch) {
        Set<String> kept = DiskReplicas.disksOf(vm).stream()
                .map(disk -> DiskReplicas.name(vm, disk))
                .collect(Collectors.toSet());
        Function<Picture, List<Op>> stale =
                picture -> picture.namesUnder(Kind.REPLICAS, DiskReplicas.prefixOf(vm.name())).stream()
                        .filter(name -> !kept.contains(name) && picture.isAt(vm.name(), chunks.host(), epoch))
                        .map(Kind.REPLICAS::delete)
                        .toList();
        return stale.apply(catalog.now()).isEmpty()
                ? CompletableFuture.completedStage(null)
                : catalog.change(
                        "deleting replicas of VM " + vm.name(),
                        picture -> new Change<>(
                                List.of(picture.unchanged(Kind.PLACEMENTS, vm.name())), stale.apply(picture), null));
    }

    /** Stops watching the disks of a VM that has left this host. Does not block. */
    public void release(String vm) {
        replicator.release(DiskReplicas.prefixOf(vm));
    }

    /** Returns a VM that has failed over with the content of its replicas as its disks; empty if it has none. */
    public Optional<ResolvedSpec> restored(Picture picture, VmEntry vm) throws IOException {
        Map<Integer, ReplicaEntry> replicas = DiskReplicas.of(picture, vm);
        List<ResolvedSpec.Disk> all = new ArrayList<>(vm.spec().disks());
        for (Map.Entry<Integer, ReplicaEntry> replica : replicas.entrySet()) {
            ResolvedSpec.Disk disk = all.get(replica.getKey());
            all.set(
                    replica.getKey(),
                    disk.savedAs(atLeastAsLarge(replicator.merge(replica.getValue()), disk.manifest())));
        }
        return replicas.isEmpty()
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
