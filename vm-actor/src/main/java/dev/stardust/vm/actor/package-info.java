/**
 * Runs the VMs of one host: the host actor, one actor per VM, the messages that they accept, and the VM records. The
 * packages {@code vm.start}, {@code vm.snapshot}, {@code vm.guest} and {@code vm.volume} do the detailed work and never
 * depend on this package.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.actor;

import static dev.stardust.vm.process.ProcessKind.NODE;

import dev.stardust.vm.process.RunsIn;
