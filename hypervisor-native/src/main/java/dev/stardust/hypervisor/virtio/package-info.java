/**
 * The parts shared by all virtio devices: the MMIO transport, virtqueues and queue worker threads. Each device type has
 * its own subpackage.
 */
package dev.stardust.hypervisor.virtio;
