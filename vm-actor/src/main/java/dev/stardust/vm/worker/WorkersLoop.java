package dev.stardust.vm.worker;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The single thread that owns the state of {@link Workers}. It logs every exception that a task throws. */
final class WorkersLoop extends ScheduledThreadPoolExecutor {
    private static final Logger log = LoggerFactory.getLogger(WorkersLoop.class);

    WorkersLoop() {
        super(1, task -> {
            Thread thread = new Thread(task, "workers");
            thread.setDaemon(true);
            return thread;
        });
        setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
    }

    /** Runs a step after a delay, unless the loop has been shut down. */
    void later(Duration delay, Runnable step) {
        logFailure(CompletableFuture.runAsync(
                step, CompletableFuture.delayedExecutor(delay.toMillis(), TimeUnit.MILLISECONDS, this)));
    }

    /** Logs the failure of a stage that has no other consumer. */
    static void logFailure(CompletableFuture<?> stage) {
        var unused = stage.exceptionally(failure -> {
            log.warn("{}", failure.toString());
            return null;
        });
    }

    @Override
    protected void afterExecute(Runnable task, Throwable thrown) {
        super.afterExecute(task, thrown);
        if (task instanceof Future<?> step && step.isDone() && !step.isCancelled()) {
            try {
                step.get();
            } catch (ExecutionException e) {
                log.error("a task on the workers thread failed", e.getCause());
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
    }
}
