package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.api.input.UploadStore;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.workload.image.ImportUploads;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Handles the API requests for resumable file uploads to this node. */
record UploadRoutes(UploadStore uploads, ImportUploads imports) {
    void addTo(Routes routes) {
        // Parts are written on the request thread: a write to the page cache costs less than a handoff to another
        // thread.
        routes.on(Uploads.BEGIN, call -> imports.begin(call.body()))
                .on(
                        Uploads.PUT,
                        call -> completed(() -> uploads.put(call.word("upload"), call.number("offset"), call.body())))
                .on(
                        Uploads.GET,
                        call -> completed(
                                () -> new Uploads.Part(uploads.get(call.word("upload"), call.number("offset")))))
                .on(Uploads.END, call -> completed(() -> uploads.end(call.word("upload"), call.number("size"))))
                .on(
                        Uploads.REMOVE,
                        call -> completed(() -> {
                            uploads.remove(call.word("upload"));
                            return new Named(call.word("upload"));
                        }));
    }

    private static <T> CompletionStage<T> completed(FileTask<T> work) {
        return CompletableFuture.completedFuture(UploadStore.unchecked(work));
    }
}
