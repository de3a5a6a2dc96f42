/**
 * The part of a live migration that runs inside the worker processes. On request from their nodes, the workers transfer
 * a VM's memory, disk blocks, serial log and device state.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.migration.worker;

import static dev.stardust.vm.platform.ProcessKind.WORKER;

import dev.stardust.vm.platform.RunsIn;
