package dev.stardust.hypervisor.virtio;

/**
 * A device's view of a virtqueue while it processes requests.
 *
 * <p>The device takes requests with {@link #next}, completes them with {@link #used} and makes the completions visible
 * to the driver with {@link #publish}. Several completions can be published atomically.
 */
public interface DeviceQueue {
    /** Returns the queue size that the driver chose, which limits the number of pending requests. */
    int size();

    /**
     * Takes the next request.
     *
     * @return its buffers, valid until the next call, or null if there is none
     * @throws VirtioFaultException if the driver's rings or descriptors break the rules
     */
    DescriptorChain next();

    /** Starts a task. Either it is done when this returns, or the queue is served again once it is. */
    default void start(IoTask task) {
        task.prepare(0);
        task.run();
    }

    /** Puts the last {@code count} requests back into the queue. None of them may have been completed. */
    void undo(int count);

    /**
     * Completes a request.
     *
     * @param chain the last result of {@link #next}, or the chain of an {@link IoTask}
     * @param writtenBytes the bytes written at the start of its writable part
     */
    void used(DescriptorChain chain, long writtenBytes);

    /** Makes all completions visible to the driver. If the driver wants an interrupt, it gets one when serving ends. */
    void publish();

    /**
     * Returns whether the device should yield to other work. Call this after each unit of work. The queue is then
     * served again later.
     */
    boolean turnIsOver();
}
