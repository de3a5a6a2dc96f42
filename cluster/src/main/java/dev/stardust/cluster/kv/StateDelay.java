package dev.stardust.cluster.kv;

import dev.stardust.cluster.background.Background;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/**
 * The test mode of {@code stardust test --delayed-views}, which turns rare races into regular failures. Every write to
 * the cluster state, and thus every report of a host, takes effect late. A node's view follows later still, unless a
 * reader asks for the current state. Thread-safe.
 */
final class StateDelay {
    static final long CONFIGURED_MS = Long.parseLong(System.getenv().getOrDefault("STARDUST_STATE_DELAY_MS", "0"));

    private record Update(long index, Runnable publish) {}

    private final long delayMs;
    private final Deque<Update> held = new ArrayDeque<>();
    private long wantedIndex = -1;

    StateDelay(long delayMs) {
        this.delayMs = delayMs;
    }

    <T> CompletionStage<T> write(Supplier<CompletionStage<T>> send) {
        return delayMs == 0
                ? send.get()
                : Background.shared().delay("state-delay", delayMs).thenCompose(due -> send.get());
    }

    /** Publishes the state at a log index, after all earlier ones. */
    synchronized void update(long index, Runnable publish) {
        if (delayMs == 0) {
            publish.run();
            return;
        }
        held.add(new Update(index, publish));
        Background.shared().after("state-delay", delayMs, () -> release(index));
        release(wantedIndex);
    }

    /** Stops holding back what a reader needs to see this log index. */
    synchronized void release(long index) {
        wantedIndex = Math.max(wantedIndex, index);
        while (!held.isEmpty() && held.peek().index() <= wantedIndex) {
            held.remove().publish().run();
        }
    }
}
