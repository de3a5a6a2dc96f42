/**
 * Sleeping VMs: their files, their published ports, and the steps that save and continue their machines.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.snapshot.sleep;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
