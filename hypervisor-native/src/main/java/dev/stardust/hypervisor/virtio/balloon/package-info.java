/**
 * The virtio memory balloon device, through which a guest returns memory to the host.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.balloon;
