package dev.stardust.vm.storage.mirror;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.stream.BandwidthBudget;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.util.UUID;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** The services that all mirrors of the host {@code self} share. */
record MirrorContext(
        String self,
        StateCache stateCache,
        CopyFiles files,
        CopyRecords records,
        PeerPort peers,
        BandwidthBudget budget,
        MirrorHost host,
        MirrorHost.Planner planner) {

    static String newCopyId() {
        return UUID.randomUUID().toString().replace("-", "");
    }

    /** Returns a view that includes every committed write. Blocks. */
    ClusterState current() throws IOException {
        return await(stateCache.current());
    }

    /** Runs a transaction, and waits until the local view includes it. */
    <T> T change(String what, Function<ClusterState, Change<T>> decide) throws IOException {
        return await(stateCache
                .change(what, decide)
                .thenCompose(result -> stateCache.current().thenApply(seen -> result)));
    }

    private static <T> T await(CompletionStage<T> stage) throws IOException {
        try {
            return stage.toCompletableFuture().join();
        } catch (CompletionException e) {
            throw new IOException(Causes.text(e), Causes.of(e));
        }
    }
}
