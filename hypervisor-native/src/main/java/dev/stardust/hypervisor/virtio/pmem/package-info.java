/**
 * The read-only virtio-pmem device, through which guests map image layers.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.pmem;
