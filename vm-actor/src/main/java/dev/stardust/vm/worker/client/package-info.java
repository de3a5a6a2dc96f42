/**
 * The node's side of workers: starts and confines their processes, chooses one for each VM, and controls their
 * machines.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(NODE)
package dev.stardust.vm.worker.client;

import static dev.stardust.vm.platform.ProcessKind.NODE;

import dev.stardust.vm.platform.RunsIn;
