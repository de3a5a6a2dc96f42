/**
 * Runs VMs in QEMU processes, as the portable alternative to Stardust's own VMM. The worker controls QEMU through QMP
 * and provides its memory and disks.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.worker.qemu;

import static dev.stardust.vm.platform.ProcessKind.WORKER;

import dev.stardust.vm.platform.RunsIn;
