/**
 * The virtio block device (virtio-blk) and the interface to its storage backends.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.blk;
