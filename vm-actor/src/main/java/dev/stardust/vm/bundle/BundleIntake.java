package dev.stardust.vm.bundle;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.store.ChunkTier;
import java.io.IOException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Brings the chunks of bundles into a cluster; one that is run again and again is read once. For any thread. */
public final class BundleIntake {
    private static final int MOST = 1_000;

    private record Read(String root, boolean memory) {}

    private final Set<Read> read = ConcurrentHashMap.newKeySet();

    /**
     * Copies what a VM is made of.
     *
     * @param root of the file, which stands for all that is in it
     */
    public void take(String root, BundleContents contents, PackedVm vm, ChunkTier tier, Progress progress)
            throws IOException {
        if (knows(root, vm)) {
            contents.copyMissing(vm, tier, progress);
            return;
        }
        contents.copy(vm, tier, progress);
        note(root, vm);
    }

    /** Whether all of it was read before. */
    public boolean knows(String root, PackedVm vm) {
        return read.contains(new Read(root, vm.hasMemory()));
    }

    /** All of it was read. */
    public void note(String root, PackedVm vm) {
        if (read.size() >= MOST) {
            read.clear();
        }
        read.add(new Read(root, vm.hasMemory()));
    }
}
