package dev.stardust.scheduler.collect;

import dev.stardust.chunk.s3.BucketState;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.WatchEvent;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.cluster.metrics.Measurements;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.retry.Retry;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.scheduler.collect.HostCollection.Response;
import dev.stardust.scheduler.collect.HostCollection.Step;
import dev.stardust.scheduler.collect.HostCollection.Verb;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.LowSpace;
import dev.stardust.vm.state.Roots;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Coordinates garbage collection of unused chunks across all hosts. A collection runs on request, and automatically on
 * the leader some time after a removal.
 */
public final class Collector implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Collector.class);
    private static final Duration STEP_TIMEOUT = Duration.ofSeconds(60);
    private static final long CHECK_INTERVAL_MS = 1_000;

    /** The longest rest and the longest grace period while a host is low on space. */
    private static final long LOW_SPACE_WAIT_MS = 60_000;

    private static final RetryPolicy FENCED_SETTLING = RetryPolicy.POLL.withinSeconds(30);
    private static final RetryPolicy ENCRYPTION = RetryPolicy.everyMs(15_000).doublingTo(Duration.ofMinutes(16));

    /**
     * How long a collection waits for running work such as imports. The limit makes work that hangs show up as an
     * error.
     */
    private static final RetryPolicy SETTLING = RetryPolicy.POLL.within(Duration.ofHours(2));

    private final KvStore kvStore;
    private final StateCache stateCache;
    private final Hosts hosts;
    private final EventLog events;
    private final HostCollection local;
    private final BucketTier buckets;
    private final KvStore.Watch watch;
    private final Lane lane = Background.shared().lane("collector");

    /** Initially true, because a new leader does not know what was removed earlier. */
    private volatile boolean removed = true;

    /** Whether a bucket has objects that a collection must encrypt. */
    private volatile boolean encryptionWaits;

    private int encryptionAttempts;
    private long nextEncryptionNs = System.nanoTime();
    private long quietSinceNs = System.nanoTime();

    /** Creates a collector that also collects the cluster's buckets. */
    public Collector(
            KvStore kvStore,
            StateCache stateCache,
            Hosts hosts,
            EventLog events,
            HostCollection local,
            BucketTier buckets) {
        this.kvStore = kvStore;
        this.local = local;
        this.buckets = buckets;
        this.stateCache = stateCache;
        this.hosts = hosts;
        this.events = events;
        watch = kvStore.watch("", event -> {
            String key = event instanceof WatchEvent.Deleted gone
                    ? gone.key()
                    : event instanceof WatchEvent.Written written
                            ? written.entry().key()
                            : null;
            if (key != null && (Roots.mayNameChunks(key) || key.startsWith(Kind.GARBAGE.key("")))) {
                removed = true; // A write may also replace an entry that referenced chunks.
            } else if (BucketState.UNENCRYPTED.equals(key)
                    && stateCache.leaderTerm().isPresent()) {
                encryptionWaits = true;
            }
        });
        lane.every(CHECK_INTERVAL_MS, "garbage collection", this::collectIfDue);
    }

    private long limitedBySpace(long waitMs) {
        return LowSpace.onAnyHost(stateCache.now()) ? Math.min(waitMs, LOW_SPACE_WAIT_MS) : waitMs;
    }

    private void collectIfDue() {
        if (local != null && local.isCollecting()) {
            return; // That collection does the work.
        }
        if (encryptionWaits && System.nanoTime() - nextEncryptionNs >= 0) {
            try {
                collect(true, 0);
            } finally {
                encryptionWaits = false; // A host that still finds plain objects asks again.
                nextEncryptionNs = System.nanoTime()
                        + ENCRYPTION.delay(++encryptionAttempts).toNanos();
            }
        }
        ClusterState clusterState = stateCache.now();
        long afterMs = limitedBySpace(ClusterSetting.COLLECT_AFTER.ms(clusterState));
        if (!removed
                || stateCache.leaderTerm().isEmpty()
                || !ClusterSetting.COLLECT.isOn(clusterState)
                || System.nanoTime() - quietSinceNs < TimeUnit.MILLISECONDS.toNanos(afterMs)) {
            return;
        }
        removed = false;
        try {
            collect(true, afterMs);
        } catch (RuntimeException e) {
            removed = true;
            if (!lane.isShutdown()) {
                LOG.info("garbage collection failed: {}", Causes.text(e));
                events.add("cluster", "", "garbage collection failed: " + Causes.text(e));
            }
        } finally {
            quietSinceNs = System.nanoTime();
        }
    }

    /**
     * Frees all unreferenced chunks, and blocks until that is done. Waits for other requested collections, and replaces
     * an automatic one.
     *
     * @param graceMs how long to wait first; chunks that are used during this time are kept
     * @return the freed bytes by host name or bucket
     */
    public Map<String, Long> collect(long graceMs) {
        return collect(false, graceMs);
    }

    private Map<String, Long> collect(boolean automatic, long graceMs) {
        return Measurements.timeBlocking(Measurements.Timed.CHUNK_GC, () -> collectOnAllHosts(automatic, graceMs));
    }

    private Map<String, Long> collectOnAllHosts(boolean automatic, long graceMs) {
        ClusterState clusterState = stateCache.current().toCompletableFuture().join();
        requireAll(clusterState);
        if (local != null) {
            UnusedPrefetchLists.remove(kvStore, local.pieces());
        }
        Round round = new Round(UUID.randomUUID().toString(), clusterState);
        try {
            Map<String, Long> freed = round.run(automatic, graceMs);
            long bytes = freed.values().stream().mapToLong(Long::longValue).sum();
            if (bytes > 0) {
                events.add("cluster", "", "garbage collection freed " + (bytes >> 20) + " MiB");
            }
            return freed;
        } finally {
            clusterState.hosts().keySet().forEach(host -> round.ask(host, Verb.END, 0, List.of()));
        }
    }

    /** Refuses a collection unless every host can take part. Only a host's own node knows which chunks its VMs use. */
    public static void requireAll(ClusterState clusterState) {
        clusterState.hosts().forEach((host, entry) -> {
            if (!clusterState.living().contains(host)) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "host " + entry.name() + " "
                                + clusterState.stateOf(host).words()
                                + ", and garbage collection needs all hosts. Start its node, or if it is permanently lost, run 'stardust node rm "
                                + entry.name() + "'");
            }
            if (entry.level() != HostEntry.LEVEL) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "host " + entry.name() + " runs a different version of Stardust: finish the upgrade first");
            }
        });
    }

    /** Work is still running when the fence has blocked evictions for long enough. */
    private static final class BusyException extends RuntimeException {
        private static final long serialVersionUID = 1;
    }

    private final class Round {
        private final String id;
        private final ClusterState clusterState;

        Round(String id, ClusterState clusterState) {
            this.id = id;
            this.clusterState = clusterState;
        }

        Map<String, Long> run(boolean automatic, long graceMs) {
            SortedSet<String> all = new TreeSet<>(clusterState.hosts().keySet());
            begin(all, automatic ? HostCollection.AUTOMATIC : 0);
            // Only after BEGIN on all hosts: earlier work on one host may have found chunks on another host that did
            // not record the use.
            all.forEach(host -> step(host, Verb.HOLD, 0, List.of()));
            for (long leftMs = graceMs;
                    leftMs > 0 && !encryptionWaits;
                    leftMs = limitedBySpace(leftMs - CHECK_INTERVAL_MS)) {
                sleep(Math.min(leftMs, CHECK_INTERVAL_MS));
            }
            settle(all);
            if (buckets == null || buckets.writable().isEmpty()) {
                return markAndFree(all);
            }
            Runnable keepAlive = () -> all.forEach(host -> ask(host, Verb.SETTLE, 0, List.of()));
            try (BucketRound bucketRound = new BucketRound(id, buckets, keepAlive)) {
                bucketRound.begin(() -> {
                    all.forEach(host -> step(host, Verb.HOLD, 0, List.of()));
                    if (!busyAfter(all, FENCED_SETTLING).isEmpty()) {
                        throw new BusyException();
                    }
                });
                // Hosts remember their roots. A VM that migrates during one survey is found by the other.
                all.forEach(host -> step(host, Verb.TELL, 0, List.of()));
                Map<String, Long> freed = markAndFree(all);
                freed.putAll(bucketRound.sweep(local.marked(id), local.pieces()));
                return freed;
            } catch (BusyException e) {
                // The fence is released by now: the running work may need evictions to finish.
                settle(all);
                markAndFree(all);
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "garbage was collected on the hosts, but not in the buckets, because an import or similar work was running: try again");
            } catch (IOException e) {
                throw new ClusterException(ErrorCode.REFUSED, e.getMessage());
            }
        }

        /** All collections take the hosts in the same order, so that no two wait for each other. */
        private void begin(SortedSet<String> all, int kind) {
            while (!all.stream()
                    .allMatch(host -> step(host, Verb.BEGIN, kind, List.of()).done())) {
                sleep(RetryPolicy.POLL.delayMs());
            }
            ClusterState afterWait = stateCache.current().toCompletableFuture().join();
            requireAll(afterWait);
            if (!all.containsAll(afterWait.hosts().keySet())) {
                // The new host's VMs may already use chunks that no other host knows about.
                throw new ClusterException(
                        ErrorCode.CONFLICT, "a host joined while garbage collection was starting: try again");
            }
        }

        /**
         * Returns the hosts that have not finished a step. Asks the others again too, because a host that hears nothing
         * takes the collection for abandoned.
         */
        private List<String> unfinished(Set<String> all, Verb verb) {
            return all.stream()
                    .filter(host -> !step(host, verb, 0, List.of()).done())
                    .toList();
        }

        /** Waits for the hosts' running work, and returns the hosts that are still busy at the policy's limit. */
        private List<String> busyAfter(Set<String> all, RetryPolicy policy) {
            Retry retry = policy.start();
            List<String> busy = unfinished(all, Verb.SETTLE);
            while (!busy.isEmpty() && retry.failed()) {
                sleep(policy.delayMs());
                busy = unfinished(all, Verb.SETTLE);
            }
            return busy;
        }

        private void settle(Set<String> all) {
            List<String> busy = busyAfter(all, SETTLING);
            if (!busy.isEmpty()) {
                throw new ClusterException(
                        ErrorCode.TIMEOUT,
                        "host " + clusterState.hostName(busy.get(0))
                                + " has been busy with an import or similar work for hours, which blocks garbage collection");
            }
        }

        private Map<String, Long> markAndFree(Set<String> all) {
            List<String> roots = gatherRoots(all);
            for (String host : all) {
                for (int from = 0; from < roots.size(); from += HostCollection.PAGE) {
                    step(
                            host,
                            Verb.KEEP,
                            0,
                            List.copyOf(roots.subList(from, Math.min(roots.size(), from + HostCollection.PAGE))));
                }
                step(host, Verb.MARK, 0, List.of());
            }
            // No host may free chunks while another host can still read manifests from it.
            await(all, Verb.MARK);
            await(all, Verb.FREE);
            Map<String, Long> freed = new TreeMap<>();
            all.forEach(host -> freed.put(
                    clusterState.hostName(host),
                    step(host, Verb.FREE, 0, List.of()).freedBytes()));
            return freed;
        }

        private void await(Set<String> all, Verb verb) {
            while (!unfinished(all, verb).isEmpty()) {
                sleep(RetryPolicy.POLL.delayMs());
            }
        }

        private List<String> gatherRoots(Set<String> all) {
            Set<String> roots = new TreeSet<>();
            for (String host : all) {
                Response page = Response.of(false);
                for (int from = 0; !page.done(); from += HostCollection.PAGE) {
                    page = step(host, Verb.TELL, from, List.of());
                    roots.addAll(page.roots());
                }
            }
            return List.copyOf(roots);
        }

        private Response step(String host, Verb verb, int from, List<String> roots) {
            Response answer = ask(host, verb, from, roots).toCompletableFuture().join();
            if (!answer.error().isEmpty()) {
                throw new ClusterException(
                        ErrorCode.REFUSED, "host " + clusterState.hostName(host) + ": " + answer.error());
            }
            return answer;
        }

        CompletionStage<Response> ask(String host, Verb verb, int from, List<String> roots) {
            return hosts.<Step, Response>ask(
                    host,
                    HostCollection.NAME,
                    STEP_TIMEOUT,
                    "collecting garbage",
                    told -> new Step(id, verb, from, roots, told));
        }
    }

    private static void sleep(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new ClusterException(ErrorCode.REFUSED, "the node is shutting down");
        }
    }

    @Override
    public void close() {
        watch.close();
        lane.shutdownNow();
    }
}
