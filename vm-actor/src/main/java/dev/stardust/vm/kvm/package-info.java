/**
 * The driver profile of Stardust's own VMM.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.vm.kvm;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.vm.process.RunsIn;
