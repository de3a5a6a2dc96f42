/**
 * Builds the initramfs from which Linux guests boot: the guest agent and the kernel modules that it loads.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.initramfs;
