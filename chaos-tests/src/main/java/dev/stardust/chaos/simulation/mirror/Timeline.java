package dev.stardust.chaos.simulation.mirror;

import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Random;

/** Simulated time: runs events in an order that depends only on the seed. */
final class Timeline {
    private record Event(long atMs, long sequence, Runnable action) {}

    final Random random;

    /** Whether no message takes seconds, so that each long wait has a planted cause. */
    boolean prompt;

    private final Queue<Event> events =
            new PriorityQueue<>(Comparator.comparingLong(Event::atMs).thenComparingLong(Event::sequence));
    private long nowMs;
    private long sequence;

    Timeline(long seed) {
        random = new Random(new Random(seed).nextLong());
    }

    long nowMs() {
        return nowMs;
    }

    void after(long delayMs, Runnable action) {
        events.add(new Event(nowMs + delayMs, sequence++, action));
    }

    /** Returns a delay that is usually short, and sometimes takes seconds. */
    long delayMs() {
        return random.nextInt(!prompt && random.nextInt(150) == 0 ? 3_000 : 12);
    }

    void step() {
        Event next = events.remove();
        nowMs = next.atMs();
        next.action().run();
    }
}
