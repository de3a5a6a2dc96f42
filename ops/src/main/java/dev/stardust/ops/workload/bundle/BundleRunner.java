package dev.stardust.ops.workload.bundle;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.input.UploadStore;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.ops.workload.deployment.VmStarter;
import dev.stardust.ops.workload.image.PublishedImages;
import dev.stardust.ops.workload.snapshot.VmCloner;
import dev.stardust.scheduler.actor.SchedulerClient;
import dev.stardust.scheduler.snapshot.SnapshotCoordinator;
import dev.stardust.vm.host.HostClient;
import dev.stardust.vm.snapshot.bundle.BundleFile;
import dev.stardust.vm.snapshot.bundle.BundleIntake;
import dev.stardust.vm.snapshot.bundle.BundleSupply;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.SnapshotEntry;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Starts a VM from a bundle, or imports the bundle as a snapshot. */
public final class BundleRunner {
    private final Settings settings;
    private final UploadStore uploads;
    private final Supplier<StateCache> stateCache;
    private final Supplier<HostClient> hostClient;
    private final Supplier<SchedulerClient> leader;
    private final Supplier<SnapshotCoordinator> snapshots;
    private final Supplier<ChunkNode> chunkNode;
    private final Supplier<KeyWrapper> keys;
    private final Supplier<FileExecutor> io;
    private final BundleReader reader;
    private final VmStarter starter;
    private final BundleIntake forRuns = new BundleIntake();

    public BundleRunner(
            Settings settings,
            UploadStore uploads,
            Supplier<StateCache> stateCache,
            Supplier<HostClient> hostClient,
            Supplier<SchedulerClient> leader,
            Supplier<SnapshotCoordinator> snapshots,
            Supplier<ChunkNode> chunkNode,
            Supplier<KeyWrapper> keys,
            Supplier<FileExecutor> io,
            BundleReader reader,
            VmStarter starter) {
        this.settings = settings;
        this.uploads = uploads;
        this.stateCache = stateCache;
        this.hostClient = hostClient;
        this.leader = leader;
        this.snapshots = snapshots;
        this.chunkNode = chunkNode;
        this.keys = keys;
        this.io = io;
        this.reader = reader;
        this.starter = starter;
    }

    public CompletionStage<Plan> run(Bundles.Run request, Job job) {
        Bundles.Import source = new Bundles.Import(
                request.path(), request.root(), request.key(), request.trustedOnly(), request.secrets(), null);
        ObjectNode vm =
                request.vm() instanceof ObjectNode given ? given.deepCopy() : JsonNodeFactory.instance.objectNode();
        return reader.opened(source, bundle -> run(bundle, vm, job))
                .thenCompose(started -> started)
                .thenApplyAsync(plan -> deleteUpload(request.path(), plan), io.get());
    }

    private CompletionStage<Plan> run(BundleReader.Opened bundle, ObjectNode wanted, Job job) throws IOException {
        StateCache stateCache = this.stateCache.get();
        HostClient hostClient = this.hostClient.get();
        SchedulerClient leader = this.leader.get();
        ChunkNode chunkNode = this.chunkNode.get();
        KeyWrapper keys = this.keys.get();
        ClusterState state = bundle.clusterState();
        ResolvedSpec packed = bundle.vm().vm();
        String name = wanted.path("name").asText(packed.name());
        VmCloner.requireFree(state, name);
        if (wanted.hasNonNull("host")) {
            state.hostNamed(wanted.path("host").asText());
        }
        if (wanted.has("volumes")
                && (bundle.vm().hasMemory()
                        || wanted.path("volumes").findValues("folder").size()
                                < wanted.path("volumes").size())) {
            throw new ClusterException(
                    ErrorCode.USAGE,
                    "cannot use -v with " + bundle.file()
                            + ": a bundle accepts no additional volumes, and accepts host directories only if it was"
                            + " packed with --disk-only");
        }
        wanted.put("name", name).put("base", packed.name());
        SnapshotEntry snapshot = bundle.snapshot(keys);
        // A file without an identity is verified on every run.
        String identity =
                bundle.file().identity().orElseGet(() -> UUID.randomUUID().toString());
        if (forRuns.knows(identity, bundle.vm()) || !loadsLazily(bundle)) {
            forRuns.take(identity, bundle.contents(), bundle.vm(), chunkNode.tier(), job::progress);
            return starter.run(wanted, snapshot, job);
        }
        try (BundleSupply supply = new BundleSupply(bundle.contents(), bundle.vm(), chunkNode)) {
            supply.offer();
            CompletableFuture<Plan> started = starter.run(wanted, snapshot, job).toCompletableFuture();
            new LazyBundleRun(stateCache, hostClient, leader, state, name, packed, job)
                    .readWhileStarting(supply, started);
            forRuns.note(identity, bundle.vm());
            return started;
        }
    }

    private boolean loadsLazily(BundleReader.Opened bundle) {
        long leastBytes = settings.lazyFromBytes()
                / (BundleFile.isOnWeb(bundle.file().toString()) ? PublishedImages.WEB_DIVISOR : 1);
        return bundle.contents().rawBytes() >= leastBytes && bundle.trusted();
    }

    public CompletionStage<Named> importSnapshot(Bundles.Import request, Job job) {
        if (request.name() != null) {
            Names.require("a snapshot", request.name());
        }
        return reader.opened(request, bundle -> {
                    SnapshotCoordinator.requireNew(
                            bundle.clusterState(),
                            request.name() == null ? bundle.vm().vm().name() : request.name());
                    // Copy every chunk, which also repairs hosts that lack their replicas.
                    bundle.contents().copy(bundle.vm(), chunkNode.get().tier(), job::progress);
                    return bundle.snapshot(keys.get());
                })
                .thenCompose(moment -> {
                    String name = request.name() == null ? moment.spec().name() : request.name();
                    return snapshots.get().register("registering snapshot " + name, state -> {
                        SnapshotCoordinator.requireNew(state, name);
                        return new Change<>(
                                List.of(state.unchanged(Kind.SNAPSHOTS, name), state.unchanged(Kind.BASES, name)),
                                List.of(Kind.SNAPSHOTS.put(name, moment)),
                                new Named(name));
                    });
                })
                .thenApplyAsync(named -> deleteUpload(request.path(), named), io.get());
    }

    /** Deletes the bundle file if it was uploaded for this request. */
    private <T> T deleteUpload(String path, T answer) {
        if (!BundleFile.isOnWeb(path)) {
            uploads.deleteIfUploaded(Path.of(path));
        }
        return answer;
    }
}
