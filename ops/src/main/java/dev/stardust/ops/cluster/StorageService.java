package dev.stardust.ops.cluster;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Usage;
import dev.stardust.scheduler.collect.Collector;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Measures the cluster's disk usage, checks its chunks, and frees the unused ones. */
public record StorageService(
        Supplier<StateCache> stateCache,
        Supplier<Hosts> actors,
        Supplier<ChunkNode> chunkNode,
        Supplier<BucketTier> bucketTier,
        Supplier<Collector> collector,
        JobTracker jobs) {
    public CompletionStage<Usage.FileSystem[]> fileSystems() {
        return new FileSystemUsage(stateCache, actors).list();
    }

    public CompletionStage<Upkeep.Freed> prune(boolean boots) {
        StateCache stateCache = this.stateCache.get();
        BucketTier bucketTier = this.bucketTier.get();
        Collector collector = this.collector.get();
        return jobs.limit(Limit.PRUNE, () -> stateCache
                .change("preparing garbage collection", state -> {
                    Collector.requireAll(state); // Before any cached boot is deleted.
                    return new Change<>(
                            List.of(),
                            state.all(Kind.BOOTS).keySet().stream()
                                    .filter(key -> boots)
                                    .map(Kind.BOOTS::delete)
                                    .toList(),
                            null);
                })
                .thenCompose(forgotten -> jobs.run(() -> new Upkeep.Freed(
                        collector.collect(0),
                        bucketTier.versioned().stream()
                                .map(bucket -> "no space was freed in " + bucket
                                        + ": the bucket is versioned, so it keeps deleted objects."
                                        + " Add a lifecycle rule that expires noncurrent versions")
                                .toList()))));
    }

    public CompletionStage<Upkeep.Check> check() {
        return jobs.limit(Limit.CHECK, () -> new ClusterCheck(stateCache.get(), actors.get()).run());
    }

    public CompletionStage<Usage.DiskSpace> usage() {
        Hosts actors = this.actors.get();
        ChunkNode chunkNode = this.chunkNode.get();
        return stateCache
                .get()
                .shown()
                .thenCompose(state -> jobs.run(() -> new DiskUsage(actors, chunkNode, state).measure()));
    }
}
