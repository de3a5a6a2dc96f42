/**
 * The messages that a host accepts for its VMs, the VM records, and the services that the VMs of a host share. The
 * actors and the hooks are in the subpackages, which depend on this package. The packages {@code vm.start},
 * {@code vm.snapshot}, {@code vm.guest} and {@code vm.volume} do the detailed work and never depend on it.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.actor;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
