/**
 * The node's side of the QEMU driver.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.qemu.host;
