/** The virtio entropy device (virtio-rng), which supplies random bytes to a guest. */
package dev.stardust.hypervisor.virtio.rng;
