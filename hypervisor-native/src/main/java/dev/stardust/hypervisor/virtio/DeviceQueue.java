package dev.stardust.hypervisor.virtio;

/**
 * A device's view of a virtqueue while it processes requests.
 *
 * <p>The device takes requests with {@link #next}, completes them with {@link #used} and makes the completions visible
 * to the driver with {@link #publish}. Several completions can be published atomically.
 */
public interface DeviceQueue {
    /** Descriptors that the driver chose to have, so at most as many requests wait. */
    int size();

    /**
     * Takes the next request.
     *
     * @return its buffers, valid until the next call, or null if there is none
     * @throws VirtioFaultException if the driver's rings or descriptors break the rules
     */
    DescriptorChain next();

    /** Puts the last {@code count} requests back into the queue. None of them may have been completed. */
    void undo(int count);

    /**
     * Answers a request.
     *
     * @param chain what {@link #next} gave last
     * @param writtenBytes bytes written into its writable part, counted from its start
     */
    void used(DescriptorChain chain, long writtenBytes);

    /** Shows all answers to the driver; it is interrupted, if it wants to be, when serving ends. */
    void publish();

    /**
     * Returns whether the device should yield to other work. Call this after each unit of work. The queue is then
     * served again later.
     */
    boolean turnIsOver();
}
