package dev.stardust.vm.snapshot;

import dev.stardust.vm.memory.persistent.PersistentMemories;
import dev.stardust.vm.state.ResolvedSpec;
import java.nio.file.Path;
import java.util.Optional;
import java.util.concurrent.CompletionStage;

/** The facts about a host's VMs that the {@link Snapshotter} needs. */
public interface SnapshotHost {
    /** Returns the spec with the network addresses and the hypervisor that this host assigned. */
    ResolvedSpec assigned(ResolvedSpec vm);

    /** Completes when the VM's whole memory is on this host. */
    CompletionStage<Void> memoryComplete(ResolvedSpec vm);

    /** Returns the path of the VM's serial log. */
    Path serialLog(String vm);

    /** Returns the service for VMs with persistent memory, if the host has one. */
    default Optional<PersistentMemories> persistentMemories() {
        return Optional.empty();
    }
}
