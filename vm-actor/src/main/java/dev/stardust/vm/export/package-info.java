/**
 * The requests that save, move and restore a VM, and the format of their files.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(BOTH)
package dev.stardust.vm.export;

import static dev.stardust.vm.process.ProcessKind.BOTH;

import dev.stardust.vm.process.RunsIn;
