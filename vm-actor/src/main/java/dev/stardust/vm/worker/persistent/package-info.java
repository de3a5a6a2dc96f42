/**
 * The worker's side of persistent memory: restores and saves it, and answers the guest's requests.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.worker.persistent;

import static dev.stardust.vm.platform.ProcessKind.WORKER;

import dev.stardust.vm.platform.RunsIn;
