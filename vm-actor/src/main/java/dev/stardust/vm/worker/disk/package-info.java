/**
 * Block device backends for VM disks inside a worker.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.worker.disk;

import static dev.stardust.vm.platform.ProcessKind.WORKER;

import dev.stardust.vm.platform.RunsIn;
