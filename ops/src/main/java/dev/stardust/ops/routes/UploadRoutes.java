package dev.stardust.ops.routes;

import dev.stardust.ops.api.Routes;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.FileMark;
import dev.stardust.ops.resource.Named;
import dev.stardust.ops.resource.Uploads;
import dev.stardust.ops.resource.Uploads.State;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Handles the API requests for resumable file uploads to this node. */
final class UploadRoutes {
    private final UploadStore uploads;
    private final Supplier<Member> node;

    UploadRoutes(UploadStore uploads, Supplier<Member> node) {
        this.uploads = uploads;
        this.node = node;
    }

    void addTo(Routes routes) {
        // Parts are written on the request thread: a write to the page cache costs less than a handoff to another
        // thread.
        routes.on(Uploads.BEGIN, call -> begin(call.body()))
                .on(
                        Uploads.PUT,
                        call -> answer(() -> uploads.put(call.word("upload"), call.number("offset"), call.body())))
                .on(
                        Uploads.GET,
                        call -> answer(() -> new Uploads.Part(uploads.get(call.word("upload"), call.number("offset")))))
                .on(Uploads.END, call -> answer(() -> uploads.end(call.word("upload"), call.number("size"))))
                .on(
                        Uploads.REMOVE,
                        call -> answer(() -> {
                            uploads.remove(call.word("upload"));
                            return new Named(call.word("upload"));
                        }));
    }

    private CompletionStage<State> begin(Uploads.File file) {
        Member member = node.get();
        if (file.image() == null) {
            return answer(() -> place(file));
        }
        Names.require("an image", file.image());
        return member.catalog().shown().thenApply(picture -> {
            ImageRoutes.requireFree(picture, file.image(), null);
            return done(() -> place(file));
        });
    }

    private State place(Uploads.File file) throws IOException {
        return canRead(file) ? new State(null, 0, file.path()) : uploads.begin(file);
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

    private interface Work<T> {
        T run() throws IOException;
    }

    private static <T> CompletionStage<T> answer(Work<T> work) {
        return CompletableFuture.completedFuture(done(work));
    }

    private static <T> T done(Work<T> work) {
        try {
            return work.run();
        } catch (IOException e) {
            throw new UncheckedIOException(e.getMessage(), e);
        }
    }
}
