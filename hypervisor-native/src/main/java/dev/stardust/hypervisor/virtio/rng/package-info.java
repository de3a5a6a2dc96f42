/**
 * The virtio entropy device (virtio-rng), which supplies random bytes to a guest.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.rng;
