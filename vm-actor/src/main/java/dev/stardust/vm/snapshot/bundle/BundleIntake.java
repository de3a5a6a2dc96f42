package dev.stardust.vm.snapshot.bundle;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Imports the chunks of bundles into the cluster. It remembers which files were fully read, so that running an unchanged
 * file again copies only missing chunks. Thread-safe.
 */
public final class BundleIntake {
    private static final int MOST = 1_000;

    private record Read(String identity, boolean memory) {}

    private final Set<Read> read = ConcurrentHashMap.newKeySet();

    /**
     * Copies a VM's chunks into the cluster.
     *
     * @param identity the {@link BundleFile#identity} from before any chunk was read
     */
    public void take(String identity, BundleContents contents, PackedVm vm, ChunkTier tier, Progress progress)
            throws IOException {
        if (knows(identity, vm)) {
            contents.copyMissing(vm, tier, progress);
            return;
        }
        contents.copy(vm, tier, progress);
        note(identity, vm);
    }

    /** Whether all of the VM's chunks have been read from this bundle before. */
    public boolean knows(String identity, PackedVm vm) {
        return read.contains(new Read(identity, vm.hasMemory()));
    }

    /** Records that all of the VM's chunks have been read. */
    public void note(String identity, PackedVm vm) {
        if (read.size() >= MOST) {
            read.clear();
        }
        read.add(new Read(identity, vm.hasMemory()));
    }
}
