package dev.stardust.hypervisor.virtio;

/**
 * A file descriptor that triggers serving a virtqueue when it becomes readable. It is edge-triggered, so the device
 * must read it until it is empty, or arrange to be served again.
 *
 * @param fd the descriptor, which stays open for the transport's lifetime
 * @param queue the queue's index
 */
public record Wakeup(int fd, int queue) {}
