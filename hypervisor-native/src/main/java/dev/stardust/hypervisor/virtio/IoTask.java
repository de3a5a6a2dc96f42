package dev.stardust.hypervisor.virtio;

/**
 * The part of a virtio request that may block, and therefore runs without the transport's lock. One object is reused for
 * successive requests.
 */
public abstract class IoTask {
    private DescriptorChain chain;
    private int queue;
    private Throwable crash;
    private volatile boolean done;

    protected IoTask() {}

    /** Copies a request's descriptors, because the queue reuses {@code request}. */
    public final void assign(DescriptorChain request) {
        chain = request.copyInto(chain);
    }

    public final DescriptorChain chain() {
        return chain;
    }

    /** Returns whether the task has run since it was last started. Rethrows its exception, which stops the device. */
    public final boolean isDone() {
        if (!done) {
            return false;
        }
        if (crash != null) {
            throw crash instanceof RuntimeException e ? e : new IllegalStateException(crash);
        }
        return true;
    }

    /** Does the work. It may access the request's buffers, but not the queue. */
    protected abstract void perform();

    final void prepare(int newQueue) {
        queue = newQueue;
        crash = null;
        done = false;
    }

    /** Returns the task's queue. The task may already be reused when this returns. */
    final int run() {
        int ownQueue = queue;
        try {
            perform();
        } catch (RuntimeException | Error e) {
            crash = e;
        }
        done = true;
        return ownQueue;
    }
}
