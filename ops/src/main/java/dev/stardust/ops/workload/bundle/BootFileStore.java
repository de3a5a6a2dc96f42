package dev.stardust.ops.workload.bundle;

import dev.stardust.chunk.manifest.ManifestFiles;
import dev.stardust.chunk.store.ChunkTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.api.FileTask;
import dev.stardust.vm.host.service.Hypervisors;
import dev.stardust.vm.snapshot.bundle.PackedVm;
import dev.stardust.vm.spec.StoredBootFile;
import dev.stardust.vm.state.ResolvedSpec;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * Copies a VM's kernel and initrd from host files into the chunk store, so that a bundle can include them. Calls block.
 */
record BootFileStore(String host, ChunkTier chunks) {

    /** Returns the VM with {@link StoredBootFile}s in place of paths. */
    ResolvedSpec stored(ResolvedSpec vm) {
        return vm.withBoot(vm.boot().renamed(file -> StoredBootFile.named(file)
                .orElseGet(() -> stored(vm.name(), Path.of(file)))
                .name()));
    }

    private StoredBootFile stored(String vm, Path file) {
        if (!Files.isRegularFile(file) || !Files.isReadable(file)) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "VM " + vm + " boots from " + file + ", which host " + host
                            + " cannot read: copy the file there, or use --node to choose a node that has it");
        }
        return FileTask.done(() -> {
            if (Files.size(file) > PackedVm.MOST_BOOT_BYTES) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot pack " + file + ": a kernel or initrd in a bundle can have at most "
                                + (PackedVm.MOST_BOOT_BYTES >> 20) + " MiB");
            }
            return new StoredBootFile(ManifestFiles.store(chunks, file).hex(), Hypervisors.isLinux(file));
        });
    }
}
