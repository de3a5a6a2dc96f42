package dev.stardust.cluster.protocol;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates and manages daemon threads, which do not keep the JVM from exiting.
 *
 * @deprecated use {@code dev.stardust.cluster.background.Background}
 */
@Deprecated
public final class Daemons {
    private static final Logger LOG = LoggerFactory.getLogger(Daemons.class);
    private static final long FINISH_S = 5;

    private Daemons() {}

    /** Returns a factory for daemon threads with this name. */
    public static ThreadFactory named(String name) {
        return task -> {
            Thread thread = new Thread(task, name);
            thread.setDaemon(true);
            return thread;
        };
    }

    /** Returns a single-threaded executor on a daemon thread. */
    public static ScheduledExecutorService one(String name) {
        return Executors.newSingleThreadScheduledExecutor(named(name));
    }

    /**
     * Stops an executor before another owner takes over its files. Waits up to {@value #FINISH_S} s for the tasks that
     * are due, and drops those scheduled for later. Not thread-safe.
     */
    public static void finish(ExecutorService thread, String what) {
        try {
            if (!thread.isShutdown()) {
                thread.execute(thread::shutdownNow);
            }
            if (!thread.awaitTermination(FINISH_S, TimeUnit.SECONDS)) {
                LOG.warn("{} has not finished after {} s", what, FINISH_S);
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }

    /** Runs a task periodically, and keeps running it after failures. */
    public static void every(ScheduledExecutorService thread, long ms, String what, Runnable task) {
        var unused = thread.scheduleWithFixedDelay(
                () -> {
                    try {
                        task.run();
                    } catch (RuntimeException e) {
                        if (!thread.isShutdown()) {
                            LOG.info("{} failed, will retry: {}", what, Causes.text(e));
                        }
                    }
                },
                ms,
                ms,
                TimeUnit.MILLISECONDS);
    }
}
