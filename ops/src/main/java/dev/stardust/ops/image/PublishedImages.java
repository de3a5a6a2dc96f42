package dev.stardust.ops.image;

import dev.stardust.chunk.distribution.ImageAddress;
import dev.stardust.chunk.distribution.Repository;
import dev.stardust.chunk.distribution.Site;
import dev.stardust.chunk.distribution.ZipSite;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.JobTracker.Limit;
import dev.stardust.ops.input.Names;
import dev.stardust.ops.input.UploadStore;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.LargerDisks;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.image.PublishedImage;
import java.nio.file.Path;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Describes and pulls published images. The client does the push, so signing keys never reach the node. */
public record PublishedImages(Settings settings, UploadStore uploads, Supplier<Member> node, JobTracker jobs) {
    /** A web server is assumed to be this many times slower than a disk. */
    public static final int WEB_DIVISOR = 8;

    public CompletionStage<Distribution.Publication> describe(String name) {
        return node.get()
                .catalog()
                .current()
                .thenApplyAsync(
                        picture -> new Distribution.Publication(Json.tree(
                                PublishedImage.of(picture, ImageService.find(picture, name), new LargerDisks(node)))),
                        node.get().blocking());
    }

    public CompletionStage<Distribution.Pulled> pull(Distribution.PublishedPull request, Job job) {
        ImageAddress address = ImageAddress.parse(request.address());
        if (address.location().startsWith(".")) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the directory " + address.location() + " must be an absolute path");
        }
        Path archive = request.archive() == null ? null : Names.readable(settings, request.archive());
        Member member = node.get();
        FileWork<Distribution.Pulled> pull = () -> {
            try (Site site = archive == null
                    ? Site.open(address.location(), System.getenv(), settings.data())
                    : new ZipSite(archive)) {
                return new PublishedImagePull(settings, member, request, new Repository(site)).run(job::progress);
            } finally {
                if (archive != null) {
                    uploads.deleteIfUploaded(archive);
                }
            }
        };
        return jobs.run(Limit.PUBLISHED_PULL, () -> FileWork.done(pull));
    }
}
