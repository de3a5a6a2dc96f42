package dev.stardust.ops.workload.image;

import dev.stardust.ops.api.input.Names;
import dev.stardust.ops.api.input.UploadStore;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Uploads.State;
import dev.stardust.vm.platform.FileMark;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Starts the upload of a file that is to be imported, unless this host can read the file itself. */
public record ImportUploads(UploadStore uploads, Supplier<StateCache> stateCache) {
    public CompletionStage<State> begin(Uploads.File file) {
        StateCache stateCache = this.stateCache.get();
        if (file.image() == null) {
            return CompletableFuture.completedFuture(place(file));
        }
        Names.require("an image", file.image());
        return stateCache.shown().thenApply(state -> {
            ImageService.requireFree(state, file.image(), null);
            return place(file);
        });
    }

    private State place(Uploads.File file) {
        return canRead(file) ? new State(null, 0, file.path()) : UploadStore.unchecked(() -> uploads.begin(file));
    }

    /** Returns whether this host has the same file at the same path. */
    private static boolean canRead(Uploads.File file) {
        try {
            Path here = file.path() == null ? null : Path.of(file.path());
            return here != null
                    && here.isAbsolute()
                    && Files.isReadable(here)
                    && FileMark.of(here).equals(file.mark());
        } catch (IOException | InvalidPathException e) {
            return false; // Whatever the reason, the client can upload the file.
        }
    }
}
