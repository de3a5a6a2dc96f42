package dev.stardust.vm.dedup;

import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.worker.RemoteMachine;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/** The VMs of this host, as deduplication sees them. Methods block. Internal: not part of the supported API. */
public interface HostedVms {
    /**
     * A VM on this host.
     *
     * @param machine its machine if it is running and not migrating, otherwise null
     */
    record Vm(ResolvedSpec spec, boolean stopped, RemoteMachine machine) {}

    List<Vm> all() throws IOException;

    Optional<Vm> find(String name) throws IOException;
}
