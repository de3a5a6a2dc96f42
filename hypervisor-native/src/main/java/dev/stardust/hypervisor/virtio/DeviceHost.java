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

    /** Where the driver has a queue, for such a device; null if it does not use it. */
    RemoteQueue queue(int queue);

    /** Interrupts the driver of such a device, so that it checks for completed requests. */
    void interrupt();
}
