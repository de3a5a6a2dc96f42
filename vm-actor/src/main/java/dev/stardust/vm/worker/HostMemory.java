package dev.stardust.vm.worker;

import dev.stardust.hypervisor.memory.ProcessMemory;
import java.util.Collection;

/**
 * What a node and its VMs take of their host's memory; what processes share is divided among them.
 *
 * @param guestBytes RAM of guests
 * @param hypervisorBytes processes of QEMU without that
 * @param workerBytes workers without that
 * @param nodeBytes the node's own process
 */
public record HostMemory(long guestBytes, long hypervisorBytes, long workerBytes, long nodeBytes) {
    /** Looks at these workers and what they started, one after the other. */
    static HostMemory of(Collection<Long> workers) {
        long self = ProcessHandle.current().pid();
        ProcessMemory node = ProcessMemory.orNone(self);
        ProcessMemory workersOwn = ProcessMemory.NONE;
        ProcessMemory qemus = ProcessMemory.NONE;
        for (long worker : workers) {
            if (worker == self) {
                continue; // A thread of this process, whose memory is known.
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
