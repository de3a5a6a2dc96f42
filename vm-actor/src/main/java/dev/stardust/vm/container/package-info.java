/**
 * The capabilities of containers.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.vm.container;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.vm.process.RunsIn;
