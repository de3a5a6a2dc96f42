/** The virtio console device, which also reports the terminal size to the guest. */
package dev.stardust.hypervisor.virtio.console;
