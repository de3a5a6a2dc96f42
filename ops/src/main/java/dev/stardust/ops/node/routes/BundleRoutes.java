package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.host.JobProgress;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.workload.bundle.BundlePacker;
import dev.stardust.ops.workload.bundle.BundleReader;
import dev.stardust.ops.workload.bundle.BundleRunner;
import java.util.concurrent.CompletableFuture;

/** Handles the API requests that export VMs to bundles (.smolmachine files) and run or import bundles. */
record BundleRoutes(BundlePacker packer, BundleReader reader, BundleRunner runner, JobProgress progress) {
    void addTo(Routes routes) {
        routes.on(Bundles.PACK, call -> progress.ofVm(call.job(), call.body().of(), packer.pack(call.body())))
                .on(Bundles.CHUNKS, call -> packer.chunks(call.body()))
                .on(Bundles.OFFER, call -> CompletableFuture.completedStage(new Clusters.Offer(reader.offer())))
                .on(Bundles.CHECK, call -> reader.check(call.body()))
                .on(Bundles.RUN, call -> runner.run(call.body(), call.job()))
                .on(Bundles.IMPORT, call -> runner.importSnapshot(call.body(), call.job()));
    }
}
