/**
 * The main loop of a worker process: serves the node's requests, and creates the machines.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.worker.server;

import static dev.stardust.vm.platform.ProcessKind.WORKER;

import dev.stardust.vm.platform.RunsIn;
