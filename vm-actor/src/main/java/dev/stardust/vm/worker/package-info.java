/**
 * Runs VMs in worker processes, separate from the node. The node starts workers ({@link
 * dev.stardust.vm.worker.Workers}), connects to them over Unix sockets and controls each VM through a {@link
 * dev.stardust.vm.worker.RemoteMachine}. The worker's side is {@link dev.stardust.vm.worker.WorkerRuntime}. {@code
 * docs/internals/formats-worker.md} describes the protocol.
 *
 * <p>Released types of both sides keep their names here, and their helpers cannot leave without a package cycle. Each
 * type that does not run only in the worker therefore has its own {@code RunsIn}.
 *
 * <p>Internal: not part of the supported API.
 */
@RunsIn(WORKER)
package dev.stardust.vm.worker;

import static dev.stardust.vm.process.ProcessKind.WORKER;

import dev.stardust.vm.process.RunsIn;
