package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.resource.Distribution;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.workload.image.ImageExporter;
import dev.stardust.ops.workload.image.PublishedImages;
import dev.stardust.ops.workload.image.RegistryPuller;

/** Handles the API requests that exchange images with OCI registries, Docker archives and repositories of published images. */
record RegistryRoutes(RegistryPuller puller, ImageExporter exporter, PublishedImages published) {
    void addTo(Routes routes) {
        routes.on(Images.SEEK, call -> puller.resolve(call.word("name", ""), call.is("remote"), call.caller()))
                .on(Images.PULL, call -> puller.pull(call.body(), call.job()))
                .on(Images.PUSH, call -> exporter.push(call.word("image"), call.body()))
                .on(Images.ARCHIVE, call -> exporter.archive(call.word("image")));
        routes.on(Distribution.DESCRIBE, call -> published.describe(call.word("image")))
                .on(Distribution.PULL, call -> published.pull(call.body(), call.job()));
    }
}
