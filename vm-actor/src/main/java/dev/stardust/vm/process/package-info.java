/**
 * Marks the process in which code runs.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.vm.process;

import static dev.stardust.vm.process.ProcessKind.BOTH;
