package dev.stardust.scheduler.host;

import dev.stardust.cluster.background.Background;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** Fails a request to a host as soon as that host goes down or restarts, long before the request would time out. */
public final class HostWatch {
    private static final long INTERVAL_MS = 300;

    /** A host died or restarted while a request to it was open. */
    public static final class HostGone extends RuntimeException {
        private static final long serialVersionUID = 1L;

        HostGone(String host) {
            super("its host " + host + " went down or restarted");
        }
    }

    private HostWatch() {}

    /** Watches a request that was sent when the cluster state was {@code asked}. */
    public static <R> CompletionStage<R> watching(
            StateCache stateCache, ClusterState asked, String host, CompletionStage<R> request) {
        CompletableFuture<R> reply = request.toCompletableFuture();
        if (!stateCache.now().find(Kind.ALIVE, host).equals(asked.find(Kind.ALIVE, host))) {
            reply.completeExceptionally(new HostGone(asked.hostName(host)));
        } else if (!reply.isDone()) {
            Background.shared().after("host-watch", INTERVAL_MS, () -> watching(stateCache, asked, host, reply));
        }
        return reply;
    }
}
