/**
 * Runs VMs in worker processes, separate from the node. The node starts workers ({@link
 * dev.stardust.vm.worker.Workers}), connects to them over Unix sockets and controls each VM through a {@link
 * dev.stardust.vm.worker.RemoteMachine}. The worker's side is {@link dev.stardust.vm.worker.WorkerRuntime}. {@code
 * docs/internals/formats-worker.md} describes the protocol.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.worker;
