package dev.stardust.cluster.background;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * Runs the background work of a process on one timer and one pool of daemon threads. The pool grows on demand and the
 * timer runs no task itself, so a task may block without delaying others. A thread has its task's name while it runs
 * the task. No thread starts before it is needed.
 *
 * <p>A new pool thread inherits the kernel state of the thread that submits the task, and later serves other
 * components. A thread that has restricted itself or entered a namespace must therefore submit nothing. A task must not
 * change such state, or start a child process that is killed when its parent thread exits.
 */
public final class Background {
    private static final long IDLE_S = 30;

    /** Workers run with a smaller default, which is too little to build a machine. */
    private static final long STACK_BYTES = 1 << 20;

    private static final Background SHARED = new Background(
            new TimerClock("timer"),
            new ThreadPoolExecutor(
                    0, Integer.MAX_VALUE, IDLE_S, TimeUnit.SECONDS, new SynchronousQueue<>(), daemons("idle")));

    private final Clock clock;
    private final Executor threads;

    Background(Clock clock, Executor threads) {
        this.clock = clock;
        this.threads = threads;
    }

    /** Returns the runtime of this process. */
    public static Background shared() {
        return SHARED;
    }

    /**
     * Returns a serial lane with its own thread, which is also its timer. It is for work that must stay on time even
     * when the process can start no more threads. The thread exits with the lane.
     */
    public static Lane dedicatedLane(String name) {
        TimerClock own = new TimerClock(name);
        Lane lane = new Lane(name, 1, Lane.UNLIMITED, own, own.timer, SHARED.clock);
        lane.onTermination(own.timer::shutdownNow);
        return lane;
    }

    /** Returns a lane that runs one task at a time, in order. Each task sees the writes of the previous ones. */
    public Lane lane(String name) {
        return lane(name, 1);
    }

    /** Returns a lane that runs up to {@code width} tasks at a time, which may be {@link Lane#UNLIMITED}. */
    public Lane lane(String name, int width) {
        return lane(name, width, Lane.UNLIMITED);
    }

    /** Returns a lane that also rejects a task if {@code capacity} tasks are already waiting. */
    public Lane lane(String name, int width, int capacity) {
        return new Lane(name, width, capacity, clock, threads, clock);
    }

    /** Starts a task at once, and logs its failure. */
    public void run(String name, Runnable task) {
        lane(name).execute(task);
    }

    /** Returns an executor that starts each task at once. It needs no closing. */
    public Executor executor(String name) {
        return task -> run(name, task);
    }

    /** Starts a task after a delay, and logs its failure. */
    public void after(String name, long delayMs, Runnable task) {
        lane(name).after(delayMs, task);
    }

    /** Returns an executor that starts each task after a delay. */
    public Executor delayed(String name, long delayMs) {
        return task -> after(name, delayMs, task);
    }

    /** Returns a future that completes after a delay. Its dependent stages may block. */
    public CompletableFuture<Void> delay(String name, long delayMs) {
        return CompletableFuture.runAsync(() -> {}, delayed(name, delayMs));
    }

    /** The threads serve all callers, so they do not inherit the thread-local values of the first one. */
    private static ThreadFactory daemons(String name) {
        return task -> {
            Thread thread = new Thread(null, task, name, STACK_BYTES, false);
            thread.setDaemon(true);
            return thread;
        };
    }

    /** The system's clock, whose alarms run on one thread. */
    private static final class TimerClock implements Clock {
        private final ScheduledThreadPoolExecutor timer;

        TimerClock(String name) {
            timer = new ScheduledThreadPoolExecutor(1, daemons(name), new ThreadPoolExecutor.DiscardPolicy());
            timer.setRemoveOnCancelPolicy(true);
        }

        @Override
        public long nowNs() {
            return System.nanoTime();
        }

        @Override
        public Future<?> after(long delayNs, Runnable alarm) {
            return timer.schedule(alarm, delayNs, TimeUnit.NANOSECONDS);
        }
    }
}
