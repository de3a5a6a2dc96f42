package dev.stardust.ops.workload.bundle;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.ManifestStore;
import dev.stardust.chunk.manifest.PatchedManifest;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Bundles.Chunks;
import dev.stardust.ops.resource.Bundles.Contents;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.host.GcRequest;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.snapshot.bundle.ChunkBatch;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.spec.GcPolicy;
import dev.stardust.vm.spec.SnapshotOptions;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SaveRestrictions;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StateCache;
import dev.stardust.vm.state.VmPolicy;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Prepares a VM or snapshot for a bundle, and serves its chunks. The client writes the file, so signing keys and passwords never reach the node. */
public record BundlePacker(
        Settings settings,
        Supplier<StateCache> stateCache,
        Supplier<HostClient> hostClient,
        Supplier<SnapshotCoordinator> snapshots,
        Supplier<ChunkNode> chunkNode,
        Supplier<KeyWrapper> keys,
        Supplier<FileExecutor> io,
        JobTracker jobs) {
    public CompletionStage<Contents> pack(Bundles.Pack request) {
        ChunkNode chunkNode = this.chunkNode.get();
        FileExecutor io = this.io.get();
        return stateCache.get().current().thenCompose(state -> {
            SnapshotEntry snapshot = state.all(Kind.SNAPSHOTS).get(request.of());
            if (snapshot == null && !state.vms().containsKey(request.of())) {
                throw new ClusterException(
                        ErrorCode.NOT_FOUND,
                        "there is no VM or snapshot named " + request.of()
                                + ": see 'stardust ps' and 'stardust snapshot ls'");
            }
            ResolvedSpec vm = snapshot != null
                    ? snapshot.whole(request.of())
                    : state.vms().get(request.of()).spec();
            return io.submit(() -> new BootFileStore(settings.name(), chunkNode.tier()).stored(vm))
                    .thenCompose(stored -> snapshot != null
                            ? packSnapshot(request, snapshot, stored)
                            : collectGarbage(request, state).thenCompose(collected -> packNow(request, state, stored)));
        });
    }

    private CompletionStage<Contents> packSnapshot(Bundles.Pack request, SnapshotEntry snapshot, ResolvedSpec saved) {
        CompletionStage<ResolvedSpec> plain = saved.memory() == null || Boolean.FALSE.equals(request.memory())
                ? CompletableFuture.completedStage(saved)
                : io.get().submit(() -> withoutPatches(saved));
        return plain.thenCompose(vm -> contents(request, vm, snapshot.policy(), snapshot.made()));
    }

    /** Below its patches, an incremental snapshot has pages that the guest has overwritten, such as erased secrets. */
    private ResolvedSpec withoutPatches(ResolvedSpec saved) throws IOException {
        ChunkTier ring = chunkNode.get().tier();
        PatchedManifest memory = PatchedManifest.read(ChunkId.ofHex(saved.memory()), ring);
        if (memory.patches().count() == 0) {
            return saved;
        }
        ChunkId flat = ManifestStore.write(memory.flatten(ring), ring);
        ring.sync();
        return saved.toBuilder().memory(flat.hex()).build();
    }

    private CompletionStage<Void> collectGarbage(Bundles.Pack request, ClusterState state) {
        return GcRequest.beforeSave(
                GcPolicy.PACK, hostClient.get(), state, request.of(), !Boolean.FALSE.equals(request.memory()));
    }

    private CompletionStage<Contents> packNow(Bundles.Pack request, ClusterState state, ResolvedSpec now) {
        SaveRestrictions.requireUnshared(now);
        if (Boolean.TRUE.equals(request.memory())) {
            SaveRestrictions.requireSavableMemory(now);
        }
        boolean disksAlone = Boolean.FALSE.equals(request.memory()) || SaveRestrictions.savesOnlyDisks(now);
        PackedVm.of(now, "", disksAlone); // Rejects a VM that cannot be packed, before its state is saved.
        new BundleRegions(request).requirePackable(state, now);
        String made = Instant.now().truncatedTo(ChronoUnit.MILLIS).toString();
        // Quiesce the guest, because disks without their memory must be consistent by themselves.
        return snapshots
                .get()
                .keepToPack(state, request.of(), new SnapshotOptions(disksAlone && now.linux() != null, disksAlone, 0))
                .thenCompose(saved -> contents(
                        request,
                        saved.spec().withBoot(now.boot()),
                        VmPolicy.of(state.vms().get(request.of())),
                        made));
    }

    private CompletionStage<Contents> contents(Bundles.Pack request, ResolvedSpec saved, VmPolicy policy, String made) {
        PackedVm vm =
                PackedVm.of(saved, made, Boolean.FALSE.equals(request.memory())).withPolicy(policy);
        if (Boolean.TRUE.equals(request.memory()) && !vm.hasMemory()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot pack the memory of " + request.of()
                            + ": it has none, because the VM was not running. Start the VM first, or leave out --with-state");
        }
        if (vm.hasMemory() && !vm.secrets().isEmpty() && !request.encrypted()) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "the memory of " + request.of() + " may contain its secrets (" + String.join(", ", vm.secrets())
                            + "): add --encrypt, or use --disk-only to leave the memory out");
        }
        if (saved.extras().volumes().stream().anyMatch(volume -> volume.content() == null)) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot pack " + request.of()
                            + ": one of its volumes has not been created yet. Start the VM once first");
        }
        return vm.hasRegions()
                ? jobs.run(
                        Limit.BUNDLE_FILE,
                        () -> FileTask.done(() -> new BundleRegions(request)
                                .contents(
                                        vm,
                                        saved.extras().regions(),
                                        chunkNode.get(),
                                        keys.get(),
                                        DataLayout.temporary(settings.data()))))
                : CompletableFuture.completedStage(new Contents(Json.tree(vm)));
    }

    public CompletionStage<Chunks> chunks(byte[] asked) {
        FileExecutor io = this.io.get();
        ChunkTier ring = chunkNode.get().tier();
        List<ChunkId> ids = FileTask.done(() -> ChunkBatch.asked(asked));
        return ring.bring(ids).thenCompose(here -> io.submit(() -> new Chunks(ChunkBatch.answer(ids, ring))));
    }
}
