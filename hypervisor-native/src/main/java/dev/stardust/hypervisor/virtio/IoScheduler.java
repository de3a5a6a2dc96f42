package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.libc.IoThreads;
import java.util.ArrayDeque;
import java.util.function.IntConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the tasks of one device on the {@link IoThreads}. It adds one thread at a time, and only while all its threads
 * are inside a task, so a fast backend needs few and an idle device has none.
 */
final class IoScheduler {
    private static final Logger LOG = LoggerFactory.getLogger(IoScheduler.class);

    private final IntConsumer finished;
    private final ArrayDeque<IoTask> pending = new ArrayDeque<>(0);
    private final Runnable work = this::work;
    private boolean usesThreads;
    private int threads;

    /** The threads that are inside a task. The others are about to take one. */
    private int busy;

    /** @param finished receives the queue of each task that has run on a thread; it must not block */
    IoScheduler(IntConsumer finished) {
        this.finished = finished;
    }

    synchronized void useThreads(boolean on) {
        usesThreads = on;
    }

    /** Starts a task, or runs it on the calling thread if there is no other. */
    void start(IoTask task) {
        synchronized (this) {
            if (usesThreads) {
                addThreadIfAllBusy();
            }
            if (threads > 0) {
                pending.add(task);
                return;
            }
        }
        task.run();
    }

    private void addThreadIfAllBusy() {
        if (busy == threads
                && threads < IoThreads.PER_DISK
                && (threads == 0 ? IoThreads.startFirst(work) : IoThreads.startExtra(threads - 1, work))) {
            threads++;
        }
    }

    private void work() {
        for (IoTask task = take(); task != null; task = take()) {
            int queue = task.run();
            synchronized (this) {
                busy--;
            }
            try {
                finished.accept(queue);
            } catch (RuntimeException | Error e) {
                // If this thread died, every later pause would wait for it.
                LOG.error("cannot complete a request of queue {}", queue, e);
            }
        }
    }

    private synchronized IoTask take() {
        IoTask task = IoThreads.exceedsShare(threads - 1) ? null : pending.poll();
        if (task == null) {
            threads--;
            if (threads > 0) {
                IoThreads.release(1);
            }
            notifyAll();
        } else {
            busy++;
            if (!pending.isEmpty()) {
                addThreadIfAllBusy();
            }
        }
        return task;
    }

    synchronized boolean isIdle() {
        return threads == 0;
    }

    /** Cancels the tasks that have not begun, and waits for the others. */
    synchronized void drain() {
        pending.clear();
        boolean interrupted = false;
        while (threads > 0) {
            try {
                wait();
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) {
            Thread.currentThread().interrupt();
        }
    }
}
