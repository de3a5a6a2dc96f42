package dev.stardust.hypervisor.virtio;

import dev.stardust.hypervisor.libc.EventFd;

/**
 * Describes a virtqueue to another process that serves it, such as a vhost-user backend. Its areas are known to lie in
 * guest RAM.
 *
 * @param size the number of descriptors
 * @param descriptors guest-physical address of the descriptor table
 * @param driver guest-physical address of the driver area (available ring)
 * @param device guest-physical address of the device area (used ring)
 * @param notified signalled when the driver adds requests; owned by the transport
 */
public record RemoteQueue(int size, long descriptors, long driver, long device, EventFd notified) {}
