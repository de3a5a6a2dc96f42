package dev.stardust.ops.node.routes;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.host.JobProgress;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.workload.image.ImageCommitter;
import dev.stardust.ops.workload.image.ImageImports;
import dev.stardust.ops.workload.image.ImageService;

/** Handles the API requests that list, inspect, tag, import, commit and remove images. */
record ImageRoutes(ImageService images, ImageImports imports, ImageCommitter committer, JobProgress progress) {
    private static final int MAX_MESSAGE = 1000;

    void addTo(Routes routes) {
        routes.on(Images.LIST, call -> images.list(call.is("unused"), call.is("oci"), call.caller()))
                .on(Images.INSPECT, call -> images.inspect(call.word("image")))
                .on(
                        Images.TAG,
                        call -> images.tag(call.word("image"), call.body().name(), call.is("force")))
                .on(Images.IMPORT, call -> imports.importImage(call.body(), call.job()))
                .on(Images.REMOVE, call -> images.remove(call.word("image"), call.is("unused")));
        routes.on(
                Images.COMMIT,
                call -> progress.ofVm(
                        call.job(), call.word("vm"), committer.commit(call.word("vm"), validated(call.body()))));
    }

    private static Images.Commit validated(Images.Commit request) {
        Names.require("an image", request.name());
        if (request.message() != null && request.message().length() > MAX_MESSAGE) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the message is too long: use at most " + MAX_MESSAGE + " characters");
        }
        return request;
    }
}
