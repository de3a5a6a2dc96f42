/** The virtio memory balloon device, through which a guest returns memory to the host. */
package dev.stardust.hypervisor.virtio.balloon;
