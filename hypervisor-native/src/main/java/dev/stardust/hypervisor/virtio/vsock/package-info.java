/**
 * The virtio socket (vsock) device, which connects programs in a guest to Unix sockets on the host.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.vsock;
