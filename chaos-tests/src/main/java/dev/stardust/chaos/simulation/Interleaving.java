package dev.stardust.chaos.simulation;

import dev.stardust.cluster.background.Background;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.Semaphore;

/** Runs blocking code as simulated processes: one at a time, in an order that depends only on the random source. */
final class Interleaving {
    private static final int LONG_PAUSE_ONE_IN = 12;

    private record Wakeup(long time, long sequence, Semaphore turn) {}

    private final Random random;
    private final Runnable afterStep;
    private final Queue<Wakeup> wakeups =
            new PriorityQueue<>(Comparator.comparingLong(Wakeup::time).thenComparingLong(Wakeup::sequence));
    private long now;
    private long steps;
    private Throwable failure;

    Interleaving(Random random, Runnable afterStep) {
        this.random = random;
        this.afterStep = afterStep;
    }

    /** Returns when all processes have finished. */
    void run(List<Runnable> processes) {
        for (Runnable process : processes) {
            Semaphore turn = schedule(0);
            Background.shared().run("simulated-process", () -> {
                turn.acquireUninterruptibly();
                try {
                    process.run();
                } catch (RuntimeException | Error e) {
                    failure = e;
                }
                wakeNext();
            });
        }
        sleep(Long.MAX_VALUE);
        if (failure != null) {
            throw new IllegalStateException(failure);
        }
    }

    /** Lets other processes run, sometimes for long. */
    void pause() {
        sleep(random.nextInt(random.nextInt(LONG_PAUSE_ONE_IN) == 0 ? 400 : 3));
    }

    void sleep(long ticks) {
        afterStep.run();
        Semaphore turn = schedule(ticks);
        wakeNext();
        turn.acquireUninterruptibly();
    }

    long now() {
        return now;
    }

    long steps() {
        return steps;
    }

    private Semaphore schedule(long ticks) {
        Semaphore turn = new Semaphore(0);
        wakeups.add(new Wakeup(now + ticks, steps++, turn));
        return turn;
    }

    private void wakeNext() {
        Wakeup next = wakeups.remove();
        now = next.time();
        next.turn().release();
    }
}
