/**
 * The virtio memory device (virtio-mem), through which a running guest gains and returns RAM.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.mem;
