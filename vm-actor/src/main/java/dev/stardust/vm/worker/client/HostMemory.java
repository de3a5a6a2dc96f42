package dev.stardust.vm.worker.client;

import dev.stardust.hypervisor.memory.ProcessMemory;
import java.util.Collection;

/**
 * The host memory that a node and its VMs use. Shared pages are divided among the processes that map them (PSS).
 *
 * @param guestBytes guest RAM
 * @param hypervisorBytes QEMU processes, excluding guest RAM
 * @param workerBytes workers, excluding guest RAM
 * @param nodeBytes the node process
 */
public record HostMemory(long guestBytes, long hypervisorBytes, long workerBytes, long nodeBytes) {
    /** Measures the node, these worker pids and their child processes. */
    static HostMemory of(Collection<Long> workers) {
        long self = ProcessHandle.current().pid();
        ProcessMemory node = ProcessMemory.orNone(self);
        ProcessMemory workersOwn = ProcessMemory.NONE;
        ProcessMemory qemus = ProcessMemory.NONE;
        for (long worker : workers) {
            if (worker == self) {
                continue; // An in-process worker is already counted with the node.
            }
            workersOwn = workersOwn.plus(ProcessMemory.orNone(worker));
            for (ProcessHandle qemu : ProcessHandle.of(worker).stream()
                    .flatMap(ProcessHandle::children)
                    .toList()) {
                qemus = qemus.plus(ProcessMemory.orNone(qemu.pid()));
            }
        }
        long guests = node.guestBytes() + workersOwn.guestBytes() + qemus.guestBytes();
        return new HostMemory(guests, qemus.otherBytes(), workersOwn.otherBytes(), node.otherBytes());
    }
}
