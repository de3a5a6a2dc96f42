/** The virtio network device (virtio-net), with backends for TAP interfaces and passt. */
package dev.stardust.hypervisor.virtio.net;
