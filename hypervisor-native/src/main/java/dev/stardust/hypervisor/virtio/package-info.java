/**
 * The parts shared by all virtio devices: the MMIO transport, virtqueues and queue worker threads. Each device type has
 * its own subpackage.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio;
