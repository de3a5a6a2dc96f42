/**
 * Emulated PC platform devices that are not virtio devices: the I/O buses, the serial port, power management, reset and
 * firmware configuration.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.platform;
