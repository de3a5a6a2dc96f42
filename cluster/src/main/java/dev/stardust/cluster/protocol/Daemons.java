package dev.stardust.cluster.protocol;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Threads that keep no process from ending. */
public final class Daemons {
    private static final Logger LOG = LoggerFactory.getLogger(Daemons.class);
    private static final long FINISH_S = 5;

    private Daemons() {}

    /** Makes them with that name. */
    public static ThreadFactory named(String name) {
        return task -> {
            Thread thread = new Thread(task, name);
            thread.setDaemon(true);
            return thread;
        };
    }

    /** One, for tasks in their order. */
    public static ScheduledExecutorService one(String name) {
        return Executors.newSingleThreadScheduledExecutor(named(name));
    }

    /**
     * Ends a thread whose files the next owner takes over: waits until it has done what is due, and drops what is not. After
     * {@value #FINISH_S} s it waits no longer. For one caller at a time.
     */
    public static void finish(ExecutorService thread, String what) {
        try {
            if (!thread.isShutdown()) {
                thread.execute(thread::shutdownNow);
            }
            if (!thread.awaitTermination(FINISH_S, TimeUnit.SECONDS)) {
                LOG.warn("{} is not over after {} s", what, FINISH_S);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Has a task done again and again, also after it has failed. */
    public static void every(ScheduledExecutorService thread, long ms, String what, Runnable task) {
        var unused = thread.scheduleWithFixedDelay(
                () -> {
                    try {
                        task.run();
                    } catch (RuntimeException e) {
                        if (!thread.isShutdown()) {
                            LOG.info("{} has to wait: {}", what, Causes.text(e));
                        }
                    }
                },
                ms,
                ms,
                TimeUnit.MILLISECONDS);
    }
}
