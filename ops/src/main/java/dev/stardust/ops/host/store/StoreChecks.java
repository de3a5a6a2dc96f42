package dev.stardust.ops.host.store;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.store.file.SealedJson;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.cluster.ring.HashRing;
import dev.stardust.ops.api.FileExecutor;
import dev.stardust.ops.host.tier.HostTiers;
import dev.stardust.ops.resource.Upkeep;
import dev.stardust.vm.platform.DataLayout;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;
import org.apache.pekko.actor.typed.Behavior;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the checks of this host's chunks, in the background and on request, one at a time. Its actor is {@code
 * /user/checks}.
 */
public final class StoreChecks implements AutoCloseable {
    public static final String NAME = "checks";

    private static final Logger LOG = LoggerFactory.getLogger(StoreChecks.class);
    private static final String KIND = "stardust-check";
    private static final int VERSION = 1;
    private static final long POLL_MS = 1_000;
    private static final RetryPolicy AFTER_FAILURE = RetryPolicy.every(Duration.ofMinutes(10));
    private static final long CLOSE_MS = 5_000;
    private static final int REMEMBERED = 16;

    /**
     * A request to a host.
     *
     * @param check the id of a check, which starts with the first such request; null to list the host's roots
     * @param after the last root of the previous page
     */
    public record Query(String check, String after, ActorRef<Response> replyTo) implements ClusterMessage {}

    /**
     * A host's response to a {@link Query}.
     *
     * @param result null while the check runs
     */
    public record Response(Upkeep.HostCheck result, List<String> roots, String error) implements ClusterMessage {}

    /**
     * The content of {@link DataLayout#check}.
     *
     * @param finishedMs when the last complete check ended, or else when this file was created
     * @param nextSegment where an interrupted background check resumes, or 0
     * @param lostObjects the number of objects that lacked chunks then
     */
    public record Progress(long finishedMs, int nextSegment, int lostObjects) {}

    private final Path data;
    private final StateCache stateCache;
    private final ChunkNode chunkNode;
    private final HostTiers hostTiers;
    private final EventLog eventLog;
    private final FileExecutor io;
    private final CheckRoots checkRoots;
    private final SurplusChunks surplusChunks;
    private final MirrorCheck mirrors;
    private final Lane lane = Background.shared().lane("store-check");
    private final Lane watch = Background.shared().lane("store-check-watch");
    private final Map<String, CompletableFuture<Upkeep.HostCheck>> requested = new LinkedHashMap<>();
    private volatile Progress progress;
    private volatile StoreCheck background;
    private volatile String backgroundSettings;

    // Accessed only on the lane.
    private long retryAtMs;
    private long settledSinceMs;
    private long settledEpoch;
    private boolean trimmed;

    public StoreChecks(
            Path data,
            StateCache stateCache,
            ChunkNode chunkNode,
            HostTiers hostTiers,
            EventLog eventLog,
            FileExecutor io,
            CheckRoots checkRoots,
            SurplusChunks surplusChunks,
            MirrorCheck mirrors) {
        this.mirrors = mirrors;
        this.data = data;
        this.stateCache = stateCache;
        this.chunkNode = chunkNode;
        this.hostTiers = hostTiers;
        this.eventLog = eventLog;
        this.io = io;
        this.checkRoots = checkRoots;
        this.surplusChunks = surplusChunks;
        try {
            progress = SealedJson.read(file(), KIND, VERSION, Progress.class);
        } catch (IOException e) {
            LOG.debug("no earlier check is known: {}", e.toString());
            save(new Progress(System.currentTimeMillis(), 0, 0));
        }
    }

    public void start() {
        lane.every(POLL_MS, "checking the chunks", this::runIfDue);
        watch.every(POLL_MS, "watching the check of the chunks", () -> {
            if (!settings(stateCache.now()).equals(backgroundSettings)) {
                cancelBackground();
            }
        });
    }

    private static String settings(ClusterState state) {
        return ClusterSetting.SCRUB.in(state) + ClusterSetting.SCRUB_RATE.in(state);
    }

    private void cancelBackground() {
        Optional.ofNullable(background).ifPresent(StoreCheck::cancel);
    }

    public Progress progress() {
        return progress;
    }

    /** Sends a request to a host. The stage fails with the host's error. */
    public static CompletionStage<Response> ask(
            StateCache stateCache,
            Hosts actors,
            String host,
            Duration timeout,
            Function<ActorRef<Response>, Query> query) {
        CompletableFuture<Response> asked = actors.ask(host, NAME, timeout, "checking the chunks", query)
                .toCompletableFuture()
                .copy();
        // A host that dies is declared dead long before the request times out.
        var unused = RetryPolicy.everyMs(POLL_MS)
                .repeatUntil(
                        (ClusterState now) -> asked.isDone() || !now.living().contains(host),
                        () -> CompletableFuture.completedStage(stateCache.now()))
                .thenRun(() ->
                        asked.complete(new Response(null, null, "it went down during the check. Run the check again")));
        return asked.thenApply(response -> {
            if (response.error() != null) {
                throw new ClusterException(
                        ErrorCode.REFUSED, "host " + stateCache.now().hostName(host) + ": " + response.error());
            }
            return response;
        });
    }

    public Behavior<Query> behavior() {
        return Behaviors.receiveMessage(query -> {
            var unused = io.submit(() -> query.check() == null
                            ? new Response(null, checkRoots.page(query.after()), null)
                            : new Response(request(query.check()).getNow(null), null, null))
                    .exceptionally(failure -> new Response(null, null, Causes.text(failure)))
                    .thenAccept(query.replyTo()::tell);
            return Behaviors.same();
        });
    }

    private synchronized CompletableFuture<Upkeep.HostCheck> request(String id) {
        if (!requested.containsKey(id)) {
            if (requested.size() == REMEMBERED) {
                requested.remove(requested.keySet().iterator().next());
            }
            requested.put(
                    id, CompletableFuture.supplyAsync(() -> FileExecutor.call(() -> check(newCheck(0), 0, 0)), lane));
            cancelBackground();
        }
        return requested.get(id);
    }

    private synchronized Optional<StoreCheck> newBackground(ClusterState state) {
        backgroundSettings = settings(state);
        background = requested.values().stream().allMatch(CompletableFuture::isDone)
                ? newCheck(scrubBytesPerSecond(state))
                : null;
        return Optional.ofNullable(background);
    }

    private static long scrubBytesPerSecond(ClusterState state) {
        return Long.parseLong(ClusterSetting.SCRUB_RATE.in(state)) << 20;
    }

    private StoreCheck newCheck(long bytesPerSecond) {
        return new StoreCheck(stateCache, chunkNode, hostTiers, checkRoots, surplusChunks, bytesPerSecond);
    }

    private void runIfDue() {
        ClusterState state = stateCache.now();
        long nowMs = System.currentTimeMillis();
        long afterMs = ClusterSetting.SCRUB_AFTER.ms(state);
        if (ClusterSetting.SCRUB.isOn(state)
                && nowMs >= retryAtMs
                && Math.abs(nowMs - progress.finishedMs()) >= afterMs) {
            newBackground(state).ifPresent(check -> {
                try {
                    check(check, progress.nextSegment(), scrubBytesPerSecond(state));
                } catch (IOException e) {
                    LOG.info("the check of the chunks was interrupted: {}", e.getMessage());
                }
                long pauseMs = check.metUnreadableFile() ? afterMs : Math.min(AFTER_FAILURE.delayMs(), afterMs);
                retryAtMs = check.isCancelled() ? 0 : System.currentTimeMillis() + pauseMs;
            });
        } else if (isTrimDue(state, nowMs)) {
            newBackground(state).ifPresent(check -> {
                report(check.finish());
                trimmed = !check.isCancelled();
            });
        }
    }

    /** Surplus chunks are garbage of a kind: they go once the cluster has been settled for the interval of collections. */
    private boolean isTrimDue(ClusterState state, long nowMs) {
        HashRing ring = chunkNode.currentRing();
        if (ring.epoch() != settledEpoch || !SurplusChunks.isSettled(ring, state)) {
            settledEpoch = ring.epoch();
            settledSinceMs = nowMs;
            trimmed = false;
        }
        return !trimmed
                && ring.members().size() > ring.snapshot().replication()
                && ClusterSetting.COLLECT.isOn(state)
                && nowMs - settledSinceMs >= ClusterSetting.COLLECT_AFTER.ms(state);
    }

    /** Returns null if the check was cancelled. */
    private Upkeep.HostCheck check(StoreCheck check, int from, long bytesPerSecond) throws IOException {
        check.scrub(from, segment -> save(new Progress(progress.finishedMs(), segment + 1, progress.lostObjects())));
        MirrorCheck.Result compared = mirrors.run(bytesPerSecond, check::isCancelled);
        if (check.isCancelled()) {
            return null;
        }
        Upkeep.HostCheck result = compared.addedTo(check.finish());
        if (result.problem().isEmpty()) {
            save(new Progress(System.currentTimeMillis(), 0, result.lost().size()));
        } else {
            // Resuming at a segment that stays unreadable would never check the earlier ones again.
            save(new Progress(
                    progress.finishedMs(),
                    check.metUnreadableFile() ? 0 : progress.nextSegment(),
                    result.lost().isEmpty()
                            ? progress.lostObjects()
                            : result.lost().size()));
        }
        report(result);
        return result;
    }

    private void report(Upkeep.HostCheck result) {
        List<String> findings = new ArrayList<>();
        if (result.damaged() + result.restored() > 0) {
            findings.add(
                    "found " + result.damaged() + " damaged chunks, and restored " + result.restored() + " copies");
        }
        if (result.surplusBytes() > 0) {
            findings.add("removed " + (result.surplusBytes() >> 10) + " KiB of surplus copies");
        }
        if (!result.lost().isEmpty()) {
            findings.add("found no copy of some chunks of " + result.lost().get(0)
                    + (result.lost().size() > 1 ? " and other objects" : "") + ": run 'stardust cluster check'");
        }
        if (!result.problem().isEmpty() && !lane.isShutdown()) {
            findings.add("is incomplete: " + result.problem());
        }
        findings.forEach(finding -> eventLog.add("host", result.host(), "the check of its chunks " + finding));
    }

    private Path file() {
        return DataLayout.check(data);
    }

    /** A host whose disk is full can still check its chunks. */
    private void save(Progress next) {
        progress = next;
        try {
            SealedJson.write(file(), KIND, VERSION, next);
        } catch (IOException e) {
            LOG.warn("cannot record the progress of the check of the chunks: {}", e.getMessage());
        }
    }

    @Override
    public void close() {
        watch.shutdownNow();
        cancelBackground();
        lane.shutdownNow();
        lane.shutdownAndWait(CLOSE_MS);
    }
}
