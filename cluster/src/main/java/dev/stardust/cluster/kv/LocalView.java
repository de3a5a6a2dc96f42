package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This node's copy of the cluster state, with its watches and the readers that wait for a log index. It outlives the
 * Raft server, and ignores the entries that a restarted server replays.
 */
final class LocalView {
    private static final Logger LOG = LoggerFactory.getLogger(LocalView.class);

    private final List<Consumer<List<WatchEvent>>> watches = new CopyOnWriteArrayList<>();
    private final TreeMap<Long, List<CompletableFuture<KvState>>> waiting = new TreeMap<>();
    private final Lane lane = Background.shared().lane("kv-watch");
    private final StateDelay delay;
    private volatile KvState state = KvState.EMPTY;

    LocalView(StateDelay delay) {
        this.delay = delay;
    }

    KvState state() {
        return state;
    }

    /** Publishes the state after a transaction. */
    void applied(KvState next, List<WatchEvent> events) {
        delay.update(next.index(), () -> publish(next, events));
    }

    private void publish(KvState next, List<WatchEvent> events) {
        if (next.index() <= state.index()) {
            return;
        }
        state = next;
        lane.offer(() -> {
            notifyWatches(events);
            reached(next.index());
        });
    }

    /** Publishes a snapshot that was loaded from disk or received from the leader. */
    void installed(KvState next) {
        applied(next, List.of(new WatchEvent.Resync(next.revision())));
        delay.release(next.index());
    }

    private void reached(long index) {
        List<CompletableFuture<KvState>> ready = new ArrayList<>();
        synchronized (waiting) {
            while (!waiting.isEmpty() && waiting.firstKey() <= index) {
                ready.addAll(waiting.pollFirstEntry().getValue());
            }
        }
        for (CompletableFuture<KvState> future : ready) {
            future.complete(state);
        }
    }

    /** Returns the state once it includes log index {@code index} and the watches have been notified. */
    CompletableFuture<KvState> at(long index) {
        delay.release(index);
        CompletableFuture<KvState> future = new CompletableFuture<>();
        synchronized (waiting) {
            if (index > state.index()) {
                waiting.computeIfAbsent(index, i -> new ArrayList<>()).add(future);
                return future;
            }
        }
        lane.offer(() -> future.complete(state));
        return future;
    }

    KvStore.Watch watch(Consumer<List<WatchEvent>> listener) {
        watches.add(listener);
        return () -> watches.remove(listener);
    }

    void close() {
        watches.clear();
        lane.shutdown();
    }

    private void notifyWatches(List<WatchEvent> events) {
        if (events.isEmpty()) {
            return;
        }
        for (Consumer<List<WatchEvent>> listener : watches) {
            try {
                listener.accept(events);
            } catch (RuntimeException e) {
                LOG.error("a cluster state watch failed on {}", events, e);
            }
        }
    }
}
