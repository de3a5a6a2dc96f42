/**
 * Runs VMs in QEMU processes, as the portable alternative to Stardust's own VMM. The worker controls QEMU through QMP
 * and provides its memory and disks.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.qemu;
