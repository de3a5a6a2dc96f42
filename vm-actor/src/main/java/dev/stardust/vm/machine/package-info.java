/**
 * Prepares the machines that drivers start: boot files, disks, networks and saved memory. It includes the optimizations for fast starts: cached boots, lazy loading and spare guests.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.machine;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
