/** Builds the initramfs from which Linux guests boot: the guest agent and the kernel modules that it loads. */
package dev.stardust.vm.initramfs;
