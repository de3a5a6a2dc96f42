/**
 * A container's machine in its worker.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.container.worker;

import static dev.stardust.vm.process.ProcessKind.WORKER;

import dev.stardust.vm.process.RunsIn;
