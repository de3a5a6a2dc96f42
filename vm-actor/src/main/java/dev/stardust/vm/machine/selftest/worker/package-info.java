/**
 * The confined process in which the VMM's self-test runs its guest.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.machine.selftest.worker;

import static dev.stardust.vm.platform.ProcessKind.WORKER;

import dev.stardust.vm.platform.RunsIn;
