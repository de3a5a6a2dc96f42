package dev.stardust.ops.cluster;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.registry.Change;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.ops.resource.Usage;
import dev.stardust.scheduler.collect.Collector;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Measures the cluster's disk usage, checks its chunks, and frees the unused ones. */
public record StorageService(
        Supplier<Catalog> catalog,
        Supplier<Hosts> actors,
        Supplier<ChunkNode> chunkNode,
        Supplier<BucketTier> bucketTier,
        Supplier<Collector> collector,
        JobTracker jobs) {
    public CompletionStage<Usage.FileSystem[]> fileSystems() {
        return new FileSystemUsage(catalog, actors).list();
    }

    public CompletionStage<Upkeep.Freed> prune(boolean boots) {
        Catalog catalog = this.catalog.get();
        BucketTier bucketTier = this.bucketTier.get();
        Collector collector = this.collector.get();
        return jobs.limit(Limit.PRUNE, () -> catalog.change("preparing garbage collection", picture -> {
                    Collector.requireAll(picture); // Before any cached boot is deleted.
                    return new Change<>(
                            List.of(),
                            picture.all(Kind.BOOTS).keySet().stream()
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
        return jobs.limit(Limit.CHECK, () -> new ClusterCheck(catalog.get(), actors.get()).run());
    }

    public CompletionStage<Usage.DiskSpace> usage() {
        Hosts actors = this.actors.get();
        ChunkNode chunkNode = this.chunkNode.get();
        return catalog.get()
                .shown()
                .thenCompose(picture -> jobs.run(() -> new DiskUsage(actors, chunkNode, picture).measure()));
    }
}
