/** The virtio block device (virtio-blk) and the interface to its storage backends. */
package dev.stardust.hypervisor.virtio.blk;
