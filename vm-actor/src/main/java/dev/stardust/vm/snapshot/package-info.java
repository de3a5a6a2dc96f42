/**
 * Takes snapshots of running and stopped VMs: pauses the guest, freezes its disks, and stores memory, device state and
 * disks as chunks.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.snapshot;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
