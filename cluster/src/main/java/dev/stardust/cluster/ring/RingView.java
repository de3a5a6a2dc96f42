package dev.stardust.cluster.ring;

import dev.stardust.cluster.kv.KvStore;
import dev.stardust.cluster.kv.WatchEvent;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;

/**
 * Tracks the newest version of the chunk store's hash ring that this node has seen, and notifies listeners of changes.
 * Older versions are ignored.
 */
public final class RingView {
    private final List<Consumer<HashRing>> listeners = new CopyOnWriteArrayList<>();
    private volatile HashRing current;

    /** Empty until the first ring is known. */
    public Optional<HashRing> current() {
        return Optional.ofNullable(current);
    }

    /**
     * Adopts a ring if it is newer, and notifies the listeners on this thread, in epoch order.
     *
     * @return whether it was newer
     */
    public synchronized boolean update(RingSnapshot snapshot) {
        if (current != null && snapshot.epoch() <= current.epoch()) {
            return false;
        }
        HashRing ring = HashRing.of(snapshot);
        current = ring;
        listeners.forEach(listener -> listener.accept(ring));
        return true;
    }

    /**
     * Calls the listener with the present ring, if there is one, and with each later one, until the watch is closed. It
     * must not block.
     */
    public synchronized KvStore.Watch onChange(Consumer<HashRing> listener) {
        listeners.add(listener);
        if (current != null) {
            listener.accept(current);
        }
        return () -> listeners.remove(listener);
    }

    /** Follows the cluster state key {@link RingSnapshot#KEY} until the watch is closed. */
    public KvStore.Watch follow(KvStore kvStore) {
        KvStore.Watch watch = kvStore.watch(RingSnapshot.KEY, event -> {
            if (event instanceof WatchEvent.Written written) {
                take(written.entry().key(), written.entry().value());
            } else if (event instanceof WatchEvent.Resync) {
                refresh(kvStore);
            }
        });
        refresh(kvStore);
        return watch;
    }

    private void refresh(KvStore kvStore) {
        kvStore.now().get(RingSnapshot.KEY).ifPresent(entry -> take(entry.key(), entry.value()));
    }

    private void take(String key, String value) {
        if (key.equals(RingSnapshot.KEY)) {
            update(RingSnapshot.fromJson(value));
        }
    }
}
