package dev.stardust.ops.image;

import dev.stardust.chunk.distribution.ImageAddress;
import dev.stardust.chunk.distribution.Repository;
import dev.stardust.chunk.distribution.Site;
import dev.stardust.chunk.distribution.ZipSite;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.disk.ImageLoader;
import dev.stardust.ops.disk.LargerDisks;
import dev.stardust.ops.input.Names;
import dev.stardust.ops.input.UploadStore;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.image.PublishedImage;
import java.nio.file.Path;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Describes and pulls published images. The client does the push, so signing keys never reach the node. */
public record PublishedImages(
        Settings settings,
        UploadStore uploads,
        Supplier<Catalog> catalog,
        Supplier<ChunkNode> chunkNode,
        Supplier<ImageLoader> imageLoader,
        Supplier<FileExecutor> io,
        LargerDisks disks,
        UntrustedDownloads untrusted,
        JobTracker jobs) {
    /** A web server is assumed to be this many times slower than a disk. */
    public static final int WEB_DIVISOR = 8;

    public CompletionStage<Distribution.Publication> describe(String name) {
        return catalog.get()
                .current()
                .thenApplyAsync(
                        picture -> new Distribution.Publication(
                                Json.tree(PublishedImage.of(picture, ImageService.find(picture, name), disks))),
                        io.get());
    }

    public CompletionStage<Distribution.Pulled> pull(Distribution.PublishedPull request, Job job) {
        ImageAddress address = ImageAddress.parse(request.address());
        if (address.location().startsWith(".")) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the directory " + address.location() + " must be an absolute path");
        }
        Path archive = request.archive() == null ? null : Names.readable(settings, request.archive());
        Catalog catalog = this.catalog.get();
        ChunkNode chunkNode = this.chunkNode.get();
        ImageLoader imageLoader = this.imageLoader.get();
        FileWork<Distribution.Pulled> pull = () -> {
            try (Site site = archive == null
                    ? Site.open(address.location(), System.getenv(), settings.data())
                    : new ZipSite(archive)) {
                return new PublishedImagePull(
                                settings,
                                catalog,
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
        return jobs.run(Limit.PUBLISHED_PULL, () -> FileWork.done(pull));
    }
}
