/**
 * The virtio network device (virtio-net), with backends for TAP interfaces and passt.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.net;
