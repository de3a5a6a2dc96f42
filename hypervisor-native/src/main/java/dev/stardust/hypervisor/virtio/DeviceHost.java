package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.memory.GuestMemory;

/** The services that a virtio transport provides to its device. Thread-safe. */
public interface DeviceHost {
    /** Notifies the driver that the configuration space has changed. */
    void configChanged();

    /** Schedules a queue to be served. Does not allocate. */
    void wake(int queue);

    /** The guest's memory, for a device whose queues are {@link VirtioDevice#servedElsewhere served elsewhere}. */
    GuestMemory memory();

    /** Returns a queue's location, for such a device. Null if the driver does not use the queue. */
    RemoteQueue queue(int queue);

    /** Interrupts the driver of such a device, so that it checks for completed requests. */
    void interrupt();
}
