package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.libc.EventFd;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;

/**
 * The view of a virtqueue that a transport passes to its device for one batch of requests. Guarded by the transport's
 * lock.
 */
final class ServedQueue implements DeviceQueue {
    /** The maximum units of work per batch, so that devices that share a worker are served fairly. */
    private static final int BATCH = 32;

    private final VirtQueue queue;
    private final EventFd notify;
    private final DescriptorChain chain;
    private final ReentrantLock lock;
    private final Consumer<IoTask> starter;
    private int work;
    private boolean published;

    /**
     * Creates the view of one queue.
     *
     * @param notify signalled to serve the queue again
     * @param chain the request buffer shared by the transport's queues
     * @param lock the transport's lock, which other threads may be waiting for
     */
    ServedQueue(VirtQueue queue, EventFd notify, DescriptorChain chain, ReentrantLock lock, Consumer<IoTask> starter) {
        this.queue = queue;
        this.notify = notify;
        this.chain = chain;
        this.lock = lock;
        this.starter = starter;
    }

    void beginTurn() {
        work = 0;
        published = false;
    }

    /** Returns whether the driver needs an interrupt for the completions of this batch. */
    boolean interrupts() {
        return published && queue.wantsInterrupt();
    }

    @Override
    public int size() {
        return queue.size();
    }

    @Override
    public DescriptorChain next() {
        return queue.next(chain) ? chain : null;
    }

    @Override
    public void start(IoTask task) {
        starter.accept(task);
    }

    @Override
    public void undo(int count) {
        queue.undo(count);
    }

    @Override
    public void used(DescriptorChain done, long writtenBytes) {
        queue.addUsed(done.head(), writtenBytes);
    }

    @Override
    public void publish() {
        queue.publish();
        published = true;
    }

    @Override
    public boolean turnIsOver() {
        boolean over = ++work == BATCH || lock.hasQueuedThreads();
        if (over) {
            notify.signal();
        }
        return over;
    }
}
