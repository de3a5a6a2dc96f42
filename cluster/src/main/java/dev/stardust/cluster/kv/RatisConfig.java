package dev.stardust.cluster.kv;

import java.io.IOException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.RaftConfigKeys;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;

/**
 * Builds the Ratis configuration. It overrides the defaults that do not suit a small, strongly consistent store on busy
 * hosts.
 */
final class RatisConfig {
    /** The timeout of one attempt. {@link LeaderClient} retries until its deadline. */
    static final long ATTEMPT_MS = 5_000;

    private static final long SNAPSHOT_CHUNK_MS = 15_000;

    /** A peer that is alone has no leader to wait for. */
    private static final long ALONE_ELECTION_MS = 20;

    private RatisConfig() {}

    static RaftProperties of(RaftSettings settings) {
        RaftProperties p = new RaftProperties();
        GrpcConfigKeys.Server.setHost(p, settings.host());
        GrpcConfigKeys.Server.setPort(p, settings.port());
        RaftServerConfigKeys.setStorageDir(p, List.of(settings.storageDir().toFile()));
        reads(p);
        elections(p, settings.electionTimeoutMs(), isAlone(settings));
        log(p, settings.snapshotThreshold());
        snapshots(p, settings.snapshotThreshold());
        RaftClientConfigKeys.Rpc.setRequestTimeout(p, ms(ATTEMPT_MS));
        return p;
    }

    /**
     * Shortens the 10 s for which a leader that has lost its majority does not stand again. It may be the only voter with
     * the whole log.
     *
     * <p>Ratis 3.3 also uses this setting as the JVM pause after which a leader steps down, even a sole voter. It reads
     * that limit when it creates the server, and the wait after it has asked for the state machine. Call this in between,
     * so that the limit keeps its default.
     */
    static void shortenWaitAfterLostMajority(RaftProperties p, RaftSettings settings) {
        RaftServerConfigKeys.LeaderElection.setLeaderStepDownWaitTime(p, ms(4 * settings.electionTimeoutMs()));
    }

    private static boolean isAlone(RaftSettings settings) {
        try {
            return StoredPeers.read(settings.storageDir(), settings.groupId())
                    .keySet()
                    .equals(Set.of(settings.peerId()));
        } catch (IOException noConfiguration) {
            return settings.initialPeers().size() == 1;
        }
    }

    private static void reads(RaftProperties p) {
        RaftConfigKeys.Rpc.setType(p, new PromptGrpc());
        RaftServerConfigKeys.Read.setOption(p, RaftServerConfigKeys.Read.Option.LINEARIZABLE);
        // A leader lease relies on clocks, and the clock of a paused host is unreliable.
        RaftServerConfigKeys.Read.setLeaderLeaseEnabled(p, false);
        RaftServerConfigKeys.Read.setTimeout(p, ms(ATTEMPT_MS));
    }

    private static void elections(RaftProperties p, long timeoutMs, boolean alone) {
        RaftServerConfigKeys.Rpc.setTimeoutMin(p, ms(timeoutMs));
        RaftServerConfigKeys.Rpc.setTimeoutMax(p, ms(2 * timeoutMs));
        long firstMs = alone ? ALONE_ELECTION_MS : timeoutMs;
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(p, ms(firstMs));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(p, ms(2 * firstMs));
        RaftServerConfigKeys.LeaderElection.setPreVote(p, true);
        // By default the leader soon retries a dead peer only every 5 s. A returning peer should hear from the leader
        // before it starts an election.
        RaftServerConfigKeys.Log.Appender.setRetryPolicy(p, "1ms,10, " + timeoutMs / 4 + "ms,1000000000");
        // By default, a one-minute pause shuts the server down permanently while the process keeps running.
        RaftServerConfigKeys.setCloseThreshold(p, TimeDuration.valueOf(1, TimeUnit.DAYS));
    }

    private static void log(RaftProperties p, long snapshotThreshold) {
        RaftServerConfigKeys.Log.setSegmentSizeMax(p, SizeInBytes.valueOf("2MB"));
        RaftServerConfigKeys.Log.setPreallocatedSize(p, SizeInBytes.valueOf("64KB"));
        // Both must hold the largest transaction and its envelope, and the first be larger than the second.
        RaftServerConfigKeys.Log.setWriteBufferSize(p, SizeInBytes.valueOf("2MB"));
        RaftServerConfigKeys.Log.Appender.setBufferByteLimit(p, SizeInBytes.valueOf("1536KB"));
        RaftServerConfigKeys.Log.setSegmentCacheNumMax(p, 2);
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(p, true);
        RaftServerConfigKeys.Log.setPurgeGap(p, 1);
        // A peer that was briefly away catches up from the log instead of a whole snapshot.
        RaftServerConfigKeys.Log.setPurgePreservationLogNum(p, snapshotThreshold / 4);
    }

    private static void snapshots(RaftProperties p, long threshold) {
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(p, true);
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(p, threshold);
        RaftServerConfigKeys.Snapshot.setRetentionFileNum(p, 2);
        // Snapshots are written in the background. A shutdown does not wait for one; the next start replays the log
        // instead.
        RaftServerConfigKeys.Snapshot.setTriggerWhenStopEnabled(p, false);
        RaftServerConfigKeys.Snapshot.setTriggerWhenRemoveEnabled(p, false);
        // A snapshot is sent in chunks of 16 MB. The default, eight at once and 3 s for each, overtaxes a node's heap
        // and slow networks. The chunks stay that large because older nodes can install only a snapshot of one chunk.
        GrpcConfigKeys.Server.setInstallSnapshotRequestElementLimit(p, 2);
        GrpcConfigKeys.Server.setInstallSnapshotRequestTimeout(p, ms(SNAPSHOT_CHUNK_MS));
    }

    private static TimeDuration ms(long n) {
        return TimeDuration.valueOf(n, TimeUnit.MILLISECONDS);
    }
}
