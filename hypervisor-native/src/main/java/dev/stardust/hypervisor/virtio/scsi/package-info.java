/**
 * A virtio SCSI controller with a read-only CD drive, for attaching ISO images.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.scsi;
