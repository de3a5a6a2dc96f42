package dev.stardust.ops.node.member;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.ring.CopyPass;
import dev.stardust.chunk.ring.Holders;
import dev.stardust.chunk.ring.SingleChunks;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.WatchEvent;
import dev.stardust.cluster.membership.HostDirectory;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.ops.cluster.SingleCount;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CopyEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Re-replicates this host's chunks when hosts join, leave or stay down, and records its progress in the cluster state.
 */
final class ChunkReplicator implements AutoCloseable {
    /** The entry of a host that has not replicated anything yet. */
    static final CopyEntry NONE = new CopyEntry(0, Set.of(), 0, "");

    private static final Logger LOG = LoggerFactory.getLogger(ChunkReplicator.class);
    private static final long POLL_S = 2;

    private final String host;
    private final StateCache stateCache;
    private final ChunkNode chunks;
    private final long bytesPerSecond;
    private final Object removing;
    private final CopyTimes times = new CopyTimes();
    private final OwedCopies owed = new OwedCopies();
    private final Lane lane = Background.shared().lane("copies");
    private final KvStore.Watch watch;

    /** The hosts that held this host's chunks when they were last fully replicated; null if unknown. */
    private Holders copied;

    /** The replication target at the time when {@link #single} was counted; null while all replicas are in place. */
    private CopyEntry countedFor;

    private SingleChunks single;
    private boolean isCountReported;

    /**
     * @param bytesPerSecond the bandwidth limit; 0 disables re-replication
     * @param removing the lock that is held while surplus chunks are removed
     */
    ChunkReplicator(
            String host,
            KvStore kvStore,
            StateCache stateCache,
            ChunkNode chunks,
            long bytesPerSecond,
            Object removing) {
        this.removing = removing;
        this.host = host;
        this.stateCache = stateCache;
        this.chunks = chunks;
        this.bytesPerSecond = bytesPerSecond;
        // A host may return and fail again between two polls, for example during a replication pass.
        watch = kvStore.watch(HostDirectory.ALIVE, event -> {
            if (event instanceof WatchEvent.Written alive) {
                times.lives(alive.entry().key().substring(HostDirectory.ALIVE.length()));
            }
        });
        lane.every(TimeUnit.SECONDS.toMillis(POLL_S), "replicating chunks", this::poll);
    }

    private void poll() {
        try {
            ClusterState state = stateCache.now();
            HashRing ring = chunks.currentRing();
            CopyEntry due = CopyEntry.due(ring.snapshot(), state);

            if (!ring.members().contains(host)) {
                return;
            }
            CopyEntry written = state.find(Kind.COPIES, host).orElse(NONE);
            CopyEntry told = times.standing(written, due);
            if (times.cameAndWent(told, due)) {
                copied = null;
            }
            if (told.percent() == 100 && told.epoch() == ring.epoch()) {
                copied = new Holders(ring, without(ring.members(), told.away()));
            }
            if (chunks.takeMisplaced()) {
                owed.add();
            }
            told = owed.standing(told, ring.snapshot(), state);
            boolean begins = times.begins(told, due, nowMs());
            if (told.percentOf(due) == 100) {
                countedFor = null;
                return;
            }
            if (!due.equals(countedFor)) {
                single = count(without(state.living(), Set.of(host)));
                countedFor = due;
                isCountReported = false;
            }
            if (!isCountReported || !told.equals(written)) {
                report(told);
            }
            if (begins) {
                owed.passBegins(due, state);
                copy(new CopyPass(chunks, ring, state.living(), bytesPerSecond), due);
            }
        } catch (IOException | RuntimeException e) {
            LOG.info("chunk replication is postponed: {}", Causes.text(e));
        }
    }

    private SingleChunks count(Set<String> others) throws IOException {
        try {
            return SingleChunks.count(chunks.store(), copied, others);
        } catch (IOException e) {
            // The pass must still run: it replicates the readable chunks and reports the others.
            LOG.warn(
                    "cannot scan the chunk store, so all chunks are counted as having only one replica: {}",
                    e.getMessage());
            return SingleChunks.count(chunks.store(), null, others);
        }
    }

    private static Set<String> without(Set<String> hosts, Set<String> others) {
        return hosts.stream().filter(one -> !others.contains(one)).collect(Collectors.toSet());
    }

    private void copy(CopyPass pass, CopyEntry due) {
        try {
            if (bytesPerSecond == 0) {
                report(new CopyEntry(
                        due.epoch(),
                        due.away(),
                        0,
                        "its node was started with --copy-mibs 0, which disables replication",
                        true));
                return;
            }
            single.beginPass();
            synchronized (removing) {
                pass.run((done, total) -> report(due.at((int) (99 * done / Math.max(1, total)), "")), single::given);
            }
            copied = pass.holders();
            report(times.standing(due.at(100, ""), due));
        } catch (IOException e) {
            if (!lane.isShutdown()) {
                LOG.warn("{}", e.getMessage());
                report(due.at(0, String.valueOf(e.getMessage())));
            }
        } finally {
            times.ended(nowMs());
        }
    }

    private void report(CopyEntry now) {
        SingleCount count = new SingleCount(countedFor.epoch(), countedFor.away(), single.left());
        // During a pass, the count is written only when the percentage changes, not for every segment.
        if (stateCache
                .now()
                .find(Kind.COPIES, host)
                .filter(told -> !told.equals(now) || !isCountReported)
                .isPresent()) {
            stateCache
                    .change(
                            "recording replication progress",
                            state -> new Change<>(List.of(), List.of(count.put(host, now)), null))
                    .toCompletableFuture()
                    .join();
            isCountReported = true;
        }
    }

    private static long nowMs() {
        return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
    }

    @Override
    public void close() {
        watch.close();
        lane.shutdownNow();
    }
}
