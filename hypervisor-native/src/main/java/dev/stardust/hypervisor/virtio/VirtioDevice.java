package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.memory.SharedWindow;
import dev.stardust.hypervisor.metrics.DeviceMetrics;
import java.util.List;

/**
 * A virtio device (Virtual I/O Device specification 1.2), independent of its transport. The transport owns the
 * registers and queues, and passes requests as validated descriptor chains. Guest input must never cause an exception,
 * except a {@link VirtioFaultException} from {@link #serve}.
 */
public interface VirtioDevice extends AutoCloseable {
    /** Returns the virtio device id (section 5). */
    int deviceId();

    /** The device's own feature bits, section 5; those of the ring and the transport are added by the transport. */
    default long features() {
        return 0;
    }

    /** Number of queues. */
    int queueCount();

    /** Returns a queue's maximum size in descriptors: a power of two, at most 32768. */
    int queueMaxSize(int queue);

    /**
     * Reads the configuration space from a vCPU thread.
     *
     * @param offset bytes from its start, any number
     * @param width 1, 2, 4 or 8 bytes
     * @return little-endian, zero where there is nothing
     */
    long readConfig(long offset, int width);

    /** Writes the configuration space from a vCPU thread; ignored where nothing can be written. */
    default void writeConfig(long offset, int width, long value) {}

    /**
     * Connects the device to its transport. Called once, before the device is used.
     *
     * @param host valid for the device's lifetime
     */
    default void attach(DeviceHost host) {}

    /** Returns the descriptors, such as a network socket, whose readability triggers serving a queue. Called once. */
    default List<Wakeup> wakeups() {
        return List.of();
    }

    /**
     * Returns whether another process serves the queues and receives the driver's notifications. If so, {@link #serve}
     * is called only for the device's {@link #wakeups}.
     */
    default boolean servedElsewhere() {
        return false;
    }

    /** Returns the read-only memory that the device shows to the guest, or null. The device closes it. */
    default SharedWindow window() {
        return null;
    }

    /** Called when the driver is ready, with the negotiated subset of the offered features. */
    void activate(long features);

    /** Resets the device to its power-on state. No request is in flight. */
    void reset();

    /**
     * Serves a queue after the driver added requests, a {@link Wakeup} became readable, or the device asked to be
     * served. May also be called spuriously. Other guests share the thread, so work that may block belongs in an
     * {@link IoTask}.
     *
     * @param requests the queue, valid only during the call
     * @throws VirtioFaultException if a request cannot be completed, even with an error
     */
    void serve(int queue, DeviceQueue requests);

    /**
     * Completes or puts back every request that the device has taken from a queue, even if it throws. Called before a pause
     * or a reset, when each {@link IoTask} is either done or cancelled.
     */
    default void settle(int queue, DeviceQueue requests) {}

    /**
     * Changes the device's settings at run time, such as a size. Thread-safe.
     *
     * @param numbers device-specific values
     * @throws IllegalArgumentException if the values are invalid or the device has no settings
     */
    default void tell(long... numbers) {
        throw new IllegalArgumentException("this device has no settings that can be changed");
    }

    /** Returns the device's own state, at most 64 KiB. Called while no request is in flight. */
    byte[] save();

    /**
     * Restores a state from {@link #save}.
     *
     * @throws IllegalArgumentException if the state is invalid for this device
     */
    void restore(byte[] state);

    /** Returns the device's metrics since its creation. Thread-safe. */
    DeviceMetrics metrics();

    /** Releases the device's resources. The transport calls this after serving has stopped. Idempotent. */
    @Override
    default void close() {}

    /** Like {@link #restore}, for a device that no driver had claimed. */
    default void restoreUnused(byte[] state) {
        restore(state);
    }
}
