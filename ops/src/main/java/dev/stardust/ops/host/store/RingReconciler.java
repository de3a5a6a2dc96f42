package dev.stardust.ops.host.store;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.ring.RingMembership;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostLabels;
import dev.stardust.vm.state.StateCache;
import java.util.Map;

/** Keeps the hash ring in line with the cluster setting {@code copies} and the hosts' zones, on the leader. */
public final class RingReconciler implements AutoCloseable {
    private static final long POLL_MS = 1_000;

    private final Lane lane = Background.shared().lane("ring");

    public RingReconciler(KvStore kvStore, StateCache stateCache, ChunkNode chunks) {
        lane.every(POLL_MS, "updating the placement of chunks", () -> {
            ClusterState state = stateCache.now();
            if (kvStore.leaderTerm().isPresent()
                    && !isCurrent(chunks.currentRing().snapshot(), state)) {
                new RingMembership(kvStore)
                        .store(copies(state), zones(state))
                        .toCompletableFuture()
                        .join();
            }
        });
    }

    static boolean isCurrent(RingSnapshot ring, ClusterState state) {
        return ring.storing(copies(state), zones(state)).equals(ring);
    }

    private static int copies(ClusterState state) {
        return Integer.parseInt(ClusterSetting.COPIES.in(state));
    }

    private static Map<String, String> zones(ClusterState state) {
        return HostLabels.zones(state).byHost();
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
