/**
 * The virtio-fs device, which shares a host directory with a guest through a separate vhost-user process.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.fs;
