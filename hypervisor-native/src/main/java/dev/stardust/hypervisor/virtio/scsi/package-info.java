/** A virtio SCSI controller with a read-only CD drive, for attaching ISO images. */
package dev.stardust.hypervisor.virtio.scsi;
