package dev.stardust.ops.routes;

import dev.stardust.chunk.distribution.ImageAddress;
import dev.stardust.chunk.distribution.Repository;
import dev.stardust.chunk.distribution.Site;
import dev.stardust.chunk.distribution.ZipSite;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.Daemons;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Job;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.FileWork;
import dev.stardust.ops.member.LargerDisks;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.vm.catalog.Json;
import dev.stardust.vm.image.PublishedImage;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Supplier;

/** Handles the API requests for published images. The client does the push, so signing keys never reach the node. */
final class DistributionRoutes {
    private static final int MAX_PULLS = 4;

    private final Settings settings;
    private final UploadStore uploads;
    private final Supplier<Member> node;
    /** A separate pool, so that a slow server cannot delay the I/O that VMs wait for. */
    private final ExecutorService threads = Executors.newFixedThreadPool(MAX_PULLS, Daemons.named("image-pull"));

    DistributionRoutes(Settings settings, UploadStore uploads, Supplier<Member> node) {
        this.settings = settings;
        this.uploads = uploads;
        this.node = node;
    }

    void addTo(Routes routes) {
        routes.on(Distribution.DESCRIBE, call -> describe(call.word("image")))
                .on(Distribution.PULL, call -> pull(call.body(), call.job()));
    }

    private CompletionStage<Distribution.Publication> describe(String name) {
        return node.get()
                .catalog()
                .current()
                .thenApplyAsync(
                        picture -> new Distribution.Publication(Json.tree(
                                PublishedImage.of(picture, ImageRoutes.find(picture, name), new LargerDisks(node)))),
                        node.get().blocking());
    }

    private CompletionStage<Distribution.Pulled> pull(Distribution.PublishedPull request, Job job) {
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
        return CompletableFuture.supplyAsync(() -> FileWork.done(pull), threads);
    }
}
