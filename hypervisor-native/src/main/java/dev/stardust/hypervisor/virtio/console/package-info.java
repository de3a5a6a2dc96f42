/**
 * The virtio console device, which also reports the terminal size to the guest.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.virtio.console;
