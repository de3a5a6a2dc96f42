/** The virtio socket (vsock) device, which connects programs in a guest to Unix sockets on the host. */
package dev.stardust.hypervisor.virtio.vsock;
