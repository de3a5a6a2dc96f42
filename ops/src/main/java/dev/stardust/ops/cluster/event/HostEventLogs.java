package dev.stardust.ops.cluster.event;

import dev.stardust.cluster.event.EventReader;
import dev.stardust.cluster.event.EventReader.Page;
import dev.stardust.cluster.event.EventWatch;
import dev.stardust.cluster.membership.Hosts;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/** Reads the event logs of the hosts. Streams at the same position share a read. A host without new events is not asked again until it reports one. */
public final class HostEventLogs implements EventFollower.Logs {
    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final long MIN_WAIT_MS = 4_000;

    /** A large cluster waits longer, so that renewing the waits costs as little as in a small one. */
    private static final long WAIT_PER_HOST_MS = 300;

    private static final long SHARED_NS = TimeUnit.MILLISECONDS.toNanos(EventFollower.POLL_MS);

    private record Key(String host, long after) {}

    /** The last page of a log, which is current until {@code changed} completes. */
    private record Watched(long after, Page page, CompletableFuture<Boolean> changed) {}

    private final Supplier<StateCache> stateCache;
    private final Supplier<Hosts> actors;
    private final Map<Key, CompletableFuture<Page>> recent = new HashMap<>();
    private final Map<String, Watched> watched = new ConcurrentHashMap<>();
    private long clearedNs = System.nanoTime();

    public HostEventLogs(Supplier<StateCache> stateCache, Supplier<Hosts> actors) {
        this.stateCache = stateCache;
        this.actors = actors;
    }

    @Override
    public Set<String> hosts() {
        return stateCache.get().now().hosts().keySet();
    }

    @Override
    public String hostName(String host) {
        return stateCache.get().now().hostName(host);
    }

    @Override
    public boolean isRemoved(String host) {
        return stateCache.get().now().find(Kind.REMOVED, host).isPresent();
    }

    @Override
    public synchronized CompletableFuture<Page> read(String host, long after) {
        if (System.nanoTime() - clearedNs >= SHARED_NS) {
            recent.clear();
            clearedNs = System.nanoTime();
        }
        if (after == EventFollower.NEWEST) {
            return fetch(host, after, "");
        }
        Watched known = watched.get(host);
        if (known != null && known.after() == after && isLiving(host)) {
            if (!known.changed().isDone()) {
                return CompletableFuture.completedFuture(known.page());
            }
            if (!known.changed().join()) {
                watch(host, after, known.page());
                return CompletableFuture.completedFuture(known.page());
            }
            watched.remove(host);
            recent.remove(new Key(host, after));
        }
        // A shared page that is empty may predate the event that the caller has seen, and would look like a lost event.
        return recent.computeIfAbsent(new Key(host, after), key -> fetch(host, after, ""))
                .thenCompose(page -> page != null && page.events().isEmpty()
                        ? fetch(host, after, "")
                        : CompletableFuture.completedFuture(page))
                .thenApply(page -> {
                    if (page != null && page.upTo() <= after + 1) {
                        watch(host, after, page);
                    }
                    return page;
                });
    }

    private boolean isLiving(String host) {
        return stateCache.get().now().living().contains(host);
    }

    private void watch(String host, long after, Page page) {
        Hosts actors = this.actors.get();

        long waitMs = Math.max(MIN_WAIT_MS, WAIT_PER_HOST_MS * hosts().size());
        CompletableFuture<Boolean> changed = actors.<EventWatch.Await, EventWatch.Latest>ask(
                        host,
                        EventWatch.NAME,
                        TIMEOUT.plusMillis(waitMs),
                        "waiting for events",
                        replyTo -> new EventWatch.Await(page.upTo(), waitMs, replyTo))
                .handle((latest, failure) -> failure != null || latest.number() != page.upTo())
                .toCompletableFuture();
        watched.put(host, new Watched(after, page, changed));
    }

    /** Sends an {@link EventReader.Read}. The result is null if the host does not respond. */
    CompletableFuture<Page> fetch(String host, long after, String name) {
        Hosts actors = this.actors.get();
        ClusterState state = stateCache.get().now();
        if (!state.living().contains(host)) {
            return CompletableFuture.completedFuture(null);
        }
        return actors.<EventReader.Read, Page>ask(
                        host,
                        EventReader.NAME,
                        TIMEOUT,
                        "events",
                        replyTo -> new EventReader.Read(after, name, replyTo))
                .exceptionally(silent -> null)
                .toCompletableFuture();
    }
}
