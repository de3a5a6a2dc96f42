package dev.stardust.vm.machine.dedup;

import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.storage.DiskTask;
import dev.stardust.vm.worker.client.RemoteMachine;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CancellationException;

/** The VMs of this host, as deduplication sees them. Methods block. */
public interface HostedVms {
    /**
     * A VM on this host.
     *
     * @param machine its machine if it is running, otherwise null
     */
    record Vm(ResolvedSpec spec, boolean stopped, RemoteMachine machine) {}

    List<Vm> all() throws IOException;

    Optional<Vm> find(String name) throws IOException;

    /**
     * Enters a task in the VM's operation queue, until the task is closed. Another operation may close it.
     *
     * @throws CancellationException if the VM is busy
     */
    void admit(String vm, DiskTask task);
}
