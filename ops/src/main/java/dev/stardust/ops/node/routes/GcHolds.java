package dev.stardust.ops.node.routes;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.resource.Operation;
import dev.stardust.vm.state.StateCache;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Holds back garbage collection while API requests use chunks that nothing in the cluster state may refer to. */
final class GcHolds {
    /** How long a download's hold outlasts a request, so that the client can send the next one. */
    private static final long NEXT_REQUEST_MS = 15_000;

    private int downloadRequests;
    private CompletableFuture<Void> downloadHold;

    <A> CompletionStage<A> run(StateCache stateCache, Operation.GcHold hold, Supplier<CompletionStage<A>> work) {
        return switch (hold) {
            case NONE -> work.get();
            case REQUEST -> {
                CompletableFuture<Void> held = acquire(stateCache);
                yield start(work).whenComplete((done, failure) -> held.complete(null));
            }
            case DOWNLOAD -> {
                acquireForDownload(stateCache);
                yield start(work).whenComplete((done, failure) -> Background.shared()
                        .after("gc-hold", NEXT_REQUEST_MS, this::releaseForDownload));
            }
        };
    }

    /** Returns a future that releases the hold when it is completed. */
    private static CompletableFuture<Void> acquire(StateCache stateCache) {
        CompletableFuture<Void> held = new CompletableFuture<>();
        var unused = stateCache.holding(() -> held);
        return held;
    }

    /** Turns an exception into a failed stage, so that it releases the hold too. */
    private static <A> CompletionStage<A> start(Supplier<CompletionStage<A>> work) {
        try {
            return work.get();
        } catch (RuntimeException e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** All download requests share one hold, because a collection only waits for the holds that began before it. */
    private synchronized void acquireForDownload(StateCache stateCache) {
        if (downloadRequests++ == 0) {
            downloadHold = acquire(stateCache);
        }
    }

    private synchronized void releaseForDownload() {
        if (--downloadRequests == 0) {
            downloadHold.complete(null);
        }
    }
}
