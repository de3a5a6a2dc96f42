/** The virtio-fs device, which shares a host directory with a guest through a separate vhost-user process. */
package dev.stardust.hypervisor.virtio.fs;
