/**
 * The worker's side of persistent memory: restores and saves it, and answers the guest's requests.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.persistence.worker;

import static dev.stardust.vm.process.ProcessKind.WORKER;

import dev.stardust.vm.process.RunsIn;
