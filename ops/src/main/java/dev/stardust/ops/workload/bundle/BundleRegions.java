package dev.stardust.ops.workload.bundle;

import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.cluster.security.KeyEnvelope;
import dev.stardust.cluster.security.KeyWrapper;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.vm.memory.persistent.StoredSaves;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.spec.StoredSave;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.MemoryEntry;
import dev.stardust.vm.state.ResolvedSpec;
import java.io.IOException;
import java.nio.file.Path;

/** Decides whether a bundle includes the regions of a VM's persistent memory, and prepares them for it. */
record BundleRegions(Bundles.Pack request) {
    /** Rejects a request that cannot succeed, before the VM is paused and saved. */
    void requirePackable(ClusterState state, ResolvedSpec vm) {
        if (vm.extras().persistentMemory() != null && MemoryEntry.of(state, vm).isPresent()) {
            requireProtection();
        }
    }

    private void requireProtection() {
        if (!request.encrypted() && !Boolean.FALSE.equals(request.memory())) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot pack " + request.of()
                            + ": only an encrypted bundle can hold persistent memory. Add --encrypt, or use --disk-only"
                            + " to pack only the disks");
        }
        if (request.encrypted() && request.offer() == null) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot pack the persistent memory of " + request.of()
                            + ": the request has no 'offer' for its key. Upgrade the stardust command");
        }
    }

    /**
     * Returns the response for a saved VM with regions. They are encrypted again, because the saved file has the VM's
     * own key and older content. Blocks.
     */
    Bundles.Contents contents(PackedVm vm, StoredSave saved, ChunkNode chunkNode, KeyWrapper keys, Path temporary)
            throws IOException {
        requireProtection();
        if (!request.encrypted()) {
            return new Bundles.Contents(Json.tree(vm.withRegions(StoredSave.EMPTY)));
        }
        StoredSave copy = new StoredSaves(chunkNode.tier(), keys, temporary).reencrypt(saved);
        return new Bundles.Contents(
                Json.tree(vm.withRegions(copy)),
                KeyEnvelope.sealKey(keys.unwrap(copy.key(), copy.manifest()), request.offer()));
    }
}
