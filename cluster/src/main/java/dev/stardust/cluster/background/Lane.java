package dev.stardust.cluster.background;

import dev.stardust.cluster.protocol.Causes;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.AbstractExecutorService;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The task queue of one component. It borrows threads from its {@link Background} only while it has tasks to run, and
 * logs the failures of its tasks. Thread-safe.
 *
 * <p>There are three ways to stop a lane, and each drops the delayed and periodic tasks: {@link #shutdown} lets the
 * queued tasks run, {@link #shutdownNow} drops them and interrupts the running ones, and {@link #finish} waits.
 */
public final class Lane extends AbstractExecutorService {
    /** A width or capacity without a limit. */
    public static final int UNLIMITED = Integer.MAX_VALUE;

    private static final long FINISH_S = 5;
    private static final long THREAD_RETRY_NS = TimeUnit.MILLISECONDS.toNanos(100);

    private final String name;
    private final int width;
    private final int capacity;
    private final Clock clock;
    private final Executor threads;

    /** Limits the wait for the termination. A stuck task blocks the clock of a dedicated lane. */
    private final Clock timeouts;

    private final CompletableFuture<Void> terminated = new CompletableFuture<>();

    // Guarded by this.
    private final Queue<Runnable> queue = new ArrayDeque<>();
    private final Set<Thread> running = new HashSet<>();
    private final Set<Scheduled> scheduled = new HashSet<>();
    private int borrowed;
    private volatile boolean shutdown;

    Lane(String name, int width, int capacity, Clock clock, Executor threads, Clock timeouts) {
        if (width < 1) {
            throw new IllegalArgumentException("the width of lane " + name + " must be at least 1");
        }
        this.name = name;
        this.width = width;
        this.capacity = capacity;
        this.clock = clock;
        this.threads = threads;
        this.timeouts = timeouts;
    }

    /** Returns the time of the clock that schedules this lane's tasks, on a monotonic scale. */
    public long nowNs() {
        return clock.nowNs();
    }

    @Override
    public void execute(Runnable task) {
        if (!offer(task)) {
            throw shutdown
                    ? new ClosedException(name)
                    : new RejectedExecutionException("the " + name + " queue is full");
        }
    }

    /** Queues a task. Returns false, and drops the task, if the lane is full or shut down. */
    public boolean offer(Runnable task) {
        return enqueue(task, capacity);
    }

    /** Queues a task after a delay. A lane that is shut down by then drops the task. */
    public Scheduled after(long delayMs, Runnable task) {
        return new Scheduled(task, -1).start(delayMs);
    }

    /**
     * Runs a task periodically, with a pause before each run, and keeps running it after failures.
     *
     * @param what names the task in the log, such as "checking the voters"
     */
    public Scheduled every(long pauseMs, String what, Runnable task) {
        return every(pauseMs, pauseMs, what, task);
    }

    /** Runs a task periodically, with a different pause before the first run. */
    public Scheduled every(long firstMs, long pauseMs, String what, Runnable task) {
        Runnable logged = () -> {
            try {
                task.run();
            } catch (RuntimeException e) {
                if (!shutdown) {
                    log().info("{} failed, will retry: {}", what, Causes.text(e));
                }
            }
        };
        return new Scheduled(logged, pauseMs).start(firstMs);
    }

    /** Returns the number of tasks that are due and have not started. */
    synchronized int queued() {
        return queue.size();
    }

    /**
     * Stops the lane before another owner takes over its files. Waits up to {@value #FINISH_S} s for the tasks that are
     * due, and drops those that are queued after this call.
     */
    public void finish() {
        enqueue(() -> stop(true, false), UNLIMITED);
        if (!await(TimeUnit.SECONDS.toMillis(FINISH_S))
                && !Thread.currentThread().isInterrupted()) {
            log().warn("a task of {} has not finished after {} s", name, FINISH_S);
        }
    }

    /** Shuts down, and returns whether the queued tasks finished in time. An interrupt ends the wait and stays set. */
    public boolean shutdownAndWait(long timeoutMs) {
        shutdown();
        return await(timeoutMs);
    }

    @Override
    public void shutdown() {
        stop(false, false);
    }

    @Override
    public List<Runnable> shutdownNow() {
        return stop(true, true);
    }

    @Override
    public boolean isShutdown() {
        return shutdown;
    }

    @Override
    public boolean isTerminated() {
        return terminated.isDone();
    }

    @Override
    public boolean awaitTermination(long timeout, TimeUnit unit) throws InterruptedException {
        if (isTerminated()) {
            return true;
        }
        CompletableFuture<Boolean> inTime = terminated.thenApply(done -> true);
        Future<?> alarm = timeouts.after(unit.toNanos(timeout), () -> inTime.complete(false));
        try {
            return inTime.get();
        } catch (ExecutionException e) {
            throw new AssertionError(e);
        } finally {
            alarm.cancel(false);
        }
    }

    void onTermination(Runnable action) {
        var unused = terminated.thenRun(action);
    }

    private boolean await(long timeoutMs) {
        try {
            return awaitTermination(timeoutMs, TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private boolean enqueue(Runnable task, int limit) {
        synchronized (this) {
            if (shutdown || queue.size() + running.size() >= (long) width + limit) {
                return false;
            }
            queue.add(task);
            if (borrowed == width) {
                return true;
            }
            borrowed++;
        }
        borrowThread();
        return true;
    }

    private void borrowThread() {
        try {
            threads.execute(this::drain);
        } catch (OutOfMemoryError e) {
            // The JVM reports a limit on threads this way. Giving up would end a periodic task permanently.
            log().warn("cannot start a thread for {}, will retry: {}", name, e.getMessage());
            var unused = clock.after(THREAD_RETRY_NS, this::borrowThread);
        }
    }

    private void drain() {
        Thread thread = Thread.currentThread();
        String idle = thread.getName();
        thread.setName(name);
        for (Runnable task; (task = next(thread)) != null; ) {
            try {
                task.run();
            } catch (Throwable e) {
                if (e instanceof ClosedException || (shutdown && e instanceof RuntimeException)) {
                    log().debug("a task of {} failed during the shutdown", name, e);
                } else {
                    log().error("a task of {} failed", name, e);
                }
            }
        }
        thread.setName(idle);
        checkTerminated();
    }

    /** Clears the interrupt under the lock that {@link #stop} holds, so it never reaches the thread's next task. */
    private synchronized Runnable next(Thread thread) {
        var unused = Thread.interrupted();
        Runnable task = queue.poll();
        if (task == null) {
            running.remove(thread);
            borrowed--;
        } else {
            running.add(thread);
        }
        return task;
    }

    private List<Runnable> stop(boolean dropQueued, boolean interrupt) {
        List<Runnable> dropped = new ArrayList<>();
        synchronized (this) {
            shutdown = true;
            List.copyOf(scheduled).forEach(Scheduled::cancel);
            if (dropQueued) {
                dropped.addAll(queue);
                queue.clear();
            }
            if (interrupt) {
                running.forEach(Thread::interrupt);
            }
        }
        checkTerminated();
        return dropped;
    }

    private void checkTerminated() {
        synchronized (this) {
            if (!shutdown || borrowed > 0) {
                return;
            }
        }
        terminated.complete(null);
    }

    /** Looked up on demand, so that a command that logs nothing does not load the logging library. */
    private static Logger log() {
        return LoggerFactory.getLogger(Lane.class);
    }

    /** A delayed task of another lane gets this if its component has been closed meanwhile, which is no error. */
    private static final class ClosedException extends RejectedExecutionException {
        private static final long serialVersionUID = 1;

        ClosedException(String lane) {
            super("the " + lane + " queue is closed");
        }
    }

    /** A delayed or periodic task. */
    public final class Scheduled {
        private final Runnable task;

        /** Negative for a task that runs once. */
        private final long pauseMs;

        // Guarded by the lane.
        private Future<?> alarm;

        private Scheduled(Runnable task, long pauseMs) {
            this.task = task;
            this.pauseMs = pauseMs;
        }

        /** Prevents further runs. A run in progress is not interrupted. */
        public void cancel() {
            synchronized (Lane.this) {
                if (scheduled.remove(this)) {
                    alarm.cancel(false);
                }
            }
        }

        private Scheduled start(long delayMs) {
            synchronized (Lane.this) {
                if (!shutdown) {
                    setAlarm(delayMs);
                    scheduled.add(this);
                }
            }
            return this;
        }

        private void setAlarm(long delayMs) {
            alarm = clock.after(TimeUnit.MILLISECONDS.toNanos(delayMs), () -> enqueue(this::run, UNLIMITED));
        }

        private void run() {
            synchronized (Lane.this) {
                if (!(pauseMs < 0 ? scheduled.remove(this) : scheduled.contains(this))) {
                    return;
                }
            }
            try {
                task.run();
            } finally {
                synchronized (Lane.this) {
                    if (scheduled.contains(this)) {
                        setAlarm(pauseMs);
                    }
                }
            }
        }
    }
}
