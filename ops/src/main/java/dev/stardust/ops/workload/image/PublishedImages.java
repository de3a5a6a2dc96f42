package dev.stardust.ops.workload.image;

import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.chunk.registry.published.Repository;
import dev.stardust.chunk.registry.published.Site;
import dev.stardust.chunk.registry.published.ZipSite;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.input.UploadStore;
import dev.stardust.ops.host.disk.ImageLoader;
import dev.stardust.ops.host.disk.LargerDisks;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.ops.setup.config.Settings;
import dev.stardust.vm.boot.PublishedImage;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.StateCache;
import java.nio.file.Path;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Describes and pulls published images. The client does the push, so signing keys never reach the node. */
public record PublishedImages(
        Settings settings,
        UploadStore uploads,
        Supplier<StateCache> stateCache,
        Supplier<ChunkNode> chunkNode,
        Supplier<ImageLoader> imageLoader,
        Supplier<FileExecutor> io,
        LargerDisks disks,
        UntrustedDownloads untrusted,
        JobTracker jobs) {
    /** A web server is assumed to be this many times slower than a disk. */
    public static final int WEB_DIVISOR = 8;

    public CompletionStage<Distribution.Publication> describe(String name) {
        return stateCache
                .get()
                .current()
                .thenApplyAsync(
                        state -> new Distribution.Publication(
                                Json.tree(PublishedImage.of(state, ImageService.find(state, name), disks))),
                        io.get());
    }

    public CompletionStage<Distribution.Pulled> pull(Distribution.PublishedPull request, Job job) {
        ImageAddress address = ImageAddress.parse(request.address());
        if (address.location().startsWith(".")) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the directory " + address.location() + " must be an absolute path");
        }
        Path archive = request.archive() == null ? null : Names.readable(settings, request.archive());
        StateCache stateCache = this.stateCache.get();
        ChunkNode chunkNode = this.chunkNode.get();
        ImageLoader imageLoader = this.imageLoader.get();
        FileTask<Distribution.Pulled> pull = () -> {
            try (Site site = archive == null
                    ? Site.open(address.location(), System.getenv(), settings.data())
                    : new ZipSite(archive)) {
                return new PublishedImagePull(
                                settings,
                                stateCache,
                                chunkNode,
                                imageLoader,
                                disks,
                                untrusted,
                                request,
                                new Repository(site))
                        .run(job::progress);
            } finally {
                if (archive != null) {
                    uploads.deleteIfUploaded(archive);
                }
            }
        };
        return jobs.run(Limit.PUBLISHED_PULL, () -> FileTask.done(pull));
    }
}
