package dev.stardust.vm.volume;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.chunk.store.WriterLease;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.BlockingTasks;
import dev.stardust.cluster.registry.Change;
import dev.stardust.cluster.registry.Op;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.DiskReplicas;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.ReplicaEntry;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.mirror.host.HostMirrors;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BiFunction;
import java.util.function.Function;

/**
 * Starts the replication of the VMs' own disks. While the cluster has hosts without mirrors, it uses the {@link
 * VolumeReplicator}: each start of a VM rewrites its replicas from the local disks, and only a failover reads them.
 * Thread-safe; methods block unless they return a stage.
 *
 * @param outboxes returns the outbox of a disk, given the VM and the disk's number
 * @param store stores the disks of a stopped VM as chunks, and returns its spec with their manifests
 */
public record DiskReplicator(
        VolumeReplicator replicator,
        HostMirrors mirrors,
        Catalog catalog,
        ChunkNode chunks,
        BiFunction<String, Integer, Path> outboxes,
        Function<ResolvedSpec, CompletionStage<ResolvedSpec>> store) {
    /** Resumes replication for a guest that is already running. */
    public void resume(ResolvedSpec vm, long epoch) {
        DiskReplicas.disksOf(vm).stream()
                .filter(disk -> !isMirrored(vm, disk))
                .forEach(disk -> replicator.resume(
                        vm.name(), epoch, DiskReplicas.name(vm, disk), outboxes.apply(vm.name(), disk)));
    }

    private boolean isMirrored(ResolvedSpec vm, int disk) {
        return mirrors.isMirrored(DiskReplicas.name(vm, disk));
    }

    /**
     * Starts the replication of a starting VM's disks. The caller has acquired those that are mirrors. The disks may hold
     * writes that were never flushed.
     */
    public CompletionStage<Void> prepare(ResolvedSpec vm, long epoch) {
        if (!vm.extras().replicatesDisks()) {
            return forgetOthers(vm, epoch);
        }
        if (mirrors.areEnabled() || DiskReplicas.disksOf(vm).stream().anyMatch(disk -> isMirrored(vm, disk))) {
            return forgetOthers(vm, epoch)
                    .thenCompose(done -> inBackground(() -> {
                        for (int disk : DiskReplicas.disksOf(vm)) {
                            beginMirror(vm, disk);
                        }
                    }));
        }
        return catalog.holding(() -> store.apply(vm)
                        .thenAcceptAsync(
                                stored -> beginAll(vm, epoch, stored),
                                Background.shared().executor("replicas")))
                .thenCompose(begun -> forgetOthers(vm, epoch));
    }

    private static CompletionStage<Void> inBackground(BlockingTasks.Step step) {
        return new BlockingTasks(Background.shared().executor("replicas")).run(step);
    }

    private void beginMirror(ResolvedSpec vm, int disk) throws IOException {
        String name = DiskReplicas.name(vm, disk);
        if (catalog.now().find(Kind.MIRRORS, name).isEmpty()) {
            try (HostMirrors.Hold mirror = mirrors.hold(name)) {
                mirror.begin(ChunkId.ofHex(vm.disks().get(disk).manifest()));
            }
        }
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

    /** Starts to replicate a new disk of a running VM, in the same way as its others: its worker may be an older one. */
    public void add(ResolvedSpec vm, long epoch, int disk) throws IOException {
        List<Integer> replicated = DiskReplicas.disksOf(vm);
        if (!replicated.contains(disk)) {
            return;
        }
        if (replicated.stream().anyMatch(other -> isMirrored(vm, other))) {
            beginMirror(vm, disk);
        } else {
            begin(vm, epoch, disk, vm.disks().get(disk).manifest());
        }
    }

    private void begin(ResolvedSpec vm, long epoch, int disk, String content) throws IOException {
        String base = atLeastAsLarge(content, vm.disks().get(disk).manifest());
        replicator.begin(vm.name(), epoch, DiskReplicas.name(vm, disk), outboxes.apply(vm.name(), disk), base);
    }

    /** Enlarges a replica to the size of that manifest, before its disk grows. */
    public void grow(ResolvedSpec vm, int disk, String larger) throws IOException {
        if (DiskReplicas.disksOf(vm).contains(disk) && !isMirrored(vm, disk)) {
            WriterLease lease = chunks.store().lease();
            try (lease) {
                replicator.replaceBase(DiskReplicas.name(vm, disk), base -> atLeastAsLarge(base, larger));
            }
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

    /** Returns a VM that has failed over with its replicated disks; empty if it has none. A mirror keeps its manifest. */
    public Optional<ResolvedSpec> restored(Picture picture, VmEntry vm) throws IOException {
        Map<Integer, ReplicaEntry> replicas = DiskReplicas.of(picture, vm);
        List<ResolvedSpec.Disk> all = new ArrayList<>(vm.spec().disks());
        for (Map.Entry<Integer, ReplicaEntry> replica : replicas.entrySet()) {
            ResolvedSpec.Disk disk = all.get(replica.getKey());
            all.set(
                    replica.getKey(),
                    disk.savedAs(atLeastAsLarge(replicator.merge(replica.getValue()), disk.manifest())));
        }
        return !DiskReplicas.exist(picture, vm)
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
