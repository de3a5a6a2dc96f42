package dev.stardust.ops.store;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.registry.Registry;
import dev.stardust.cluster.ring.RingMembership;
import dev.stardust.cluster.ring.RingSnapshot;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.ClusterSetting;
import dev.stardust.vm.catalog.HostLabels;
import dev.stardust.vm.catalog.Picture;
import java.util.Map;

/** Keeps the hash ring in line with the cluster setting {@code copies} and the hosts' zones, on the leader. */
public final class RingReconciler implements AutoCloseable {
    private static final long POLL_MS = 1_000;

    private final Lane lane = Background.shared().lane("ring");

    public RingReconciler(Registry registry, Catalog catalog, ChunkNode chunks) {
        lane.every(POLL_MS, "updating the placement of chunks", () -> {
            Picture picture = catalog.now();
            if (registry.leaderTerm().isPresent()
                    && !isCurrent(chunks.currentRing().snapshot(), picture)) {
                new RingMembership(registry)
                        .store(copies(picture), zones(picture))
                        .toCompletableFuture()
                        .join();
            }
        });
    }

    static boolean isCurrent(RingSnapshot ring, Picture picture) {
        return ring.storing(copies(picture), zones(picture)).equals(ring);
    }

    private static int copies(Picture picture) {
        return Integer.parseInt(ClusterSetting.COPIES.in(picture));
    }

    private static Map<String, String> zones(Picture picture) {
        return HostLabels.zones(picture).byHost();
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
