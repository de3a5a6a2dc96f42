/**
 * Block device backends for VM disks inside a worker, and the names of the worker operations on those disks.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.disk;

import static dev.stardust.vm.process.ProcessKind.WORKER;

import dev.stardust.vm.process.RunsIn;
