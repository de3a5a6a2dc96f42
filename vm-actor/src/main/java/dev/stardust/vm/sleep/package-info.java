/**
 * Sleeping VMs: their files, their published ports, and the steps that save and continue their machines.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.sleep;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
