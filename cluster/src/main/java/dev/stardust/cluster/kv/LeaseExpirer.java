package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.util.UUID;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Expires leases that were not renewed. It runs {@link LeaseExpirerCore} on every node, but acts only on the leader.
 */
public final class LeaseExpirer implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(LeaseExpirer.class);
    private static final long TICK_MS = 250;
    private static final long LONGEST_GAP_MS = 2_000;

    private final RaftKvStore kvStore;
    private final LeaseExpirerCore core;
    private final Lane lane = Background.shared().lane("lease-expirer");

    private LeaseExpirer(RaftKvStore kvStore, long marginMs) {
        this.kvStore = kvStore;
        this.core = new LeaseExpirerCore(
                marginMs, LONGEST_GAP_MS, () -> UUID.randomUUID().toString());
    }

    /**
     * Starts checking the leases.
     *
     * @param marginMs the extra time to wait after each TTL
     */
    public static LeaseExpirer start(RaftKvStore kvStore, long marginMs) {
        LeaseExpirer expirer = new LeaseExpirer(kvStore, marginMs);
        expirer.lane.every(TICK_MS, "checking the leases", expirer::tick);
        return expirer;
    }

    private void tick() {
        try {
            endThoseNotRenewed();
        } catch (RuntimeException e) {
            LOG.error("cannot check the leases; will retry", e);
        }
    }

    private void endThoseNotRenewed() {
        for (Txn end :
                core.tick(lane.nowNs(), kvStore.leaderTerm(), kvStore.now().leaseViews())) {
            Op.LeaseEnd what = (Op.LeaseEnd) end.then().get(0);
            var unused = kvStore.commit(end).whenComplete((result, error) -> {
                if (error != null) {
                    LOG.warn("cannot expire lease {}, will retry: {}", what.lease(), error.getMessage());
                } else if (result.applied()) {
                    // The leases of reservations and names are meant to expire.
                    boolean ofHost = what.lease().startsWith(LeaseKeeper.leaseOf(""));
                    LOG.atLevel(ofHost ? Level.WARN : Level.DEBUG)
                            .log("lease {} ended: {}", what.lease(), what.reason());
                }
            });
        }
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
