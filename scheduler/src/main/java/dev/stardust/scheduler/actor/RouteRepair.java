package dev.stardust.scheduler.actor;

import dev.stardust.cluster.kv.Change;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.RouteClaims;
import dev.stardust.vm.state.StateCache;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Updates the ingress's routes after changes that no deploy has made, such as the exit of a surplus VM. */
final class RouteRepair {
    private static final Logger LOG = LoggerFactory.getLogger(RouteRepair.class);

    private final StateCache stateCache;
    private long checkedRevision = -1;
    private CompletableFuture<Void> writing = CompletableFuture.completedFuture(null);

    RouteRepair(StateCache stateCache) {
        this.stateCache = stateCache;
    }

    /** A failed write needs no handling, because the next tick finds the same routes. */
    void tick() {
        ClusterState now = stateCache.now();
        if (!writing.isDone() || now.revision() == checkedRevision) {
            return;
        }
        try {
            if (RouteClaims.repair(now).isEmpty()) {
                checkedRevision = now.revision();
                return;
            }
        } catch (IllegalArgumentException e) {
            LOG.debug("cannot check the routes", e);
            return;
        }
        writing = stateCache
                .change("updating the routes", state -> RouteClaims.repair(state)
                        .orElseGet(() -> new Change<>(List.of(), List.of(), null)))
                .toCompletableFuture();
    }
}
