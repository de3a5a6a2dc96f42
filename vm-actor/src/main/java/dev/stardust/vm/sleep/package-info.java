/**
 * Sleeping VMs: their files, their published ports, and the steps that save and continue their machines.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.sleep;
