package dev.stardust.ops.routes;

import dev.stardust.chunk.ring.RingTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.member.FileWork;
import dev.stardust.vm.actor.Hypervisors;
import dev.stardust.vm.bundle.PackedVm;
import dev.stardust.vm.catalog.ResolvedSpec;
import dev.stardust.vm.spec.StoredBootFile;
import java.nio.file.Files;
import java.nio.file.Path;

/** Puts the files of a host that a VM starts from into the cluster's chunks, so that a bundle can have them. Blocks. */
record BootFileStore(String host, RingTier chunks) {

    /** The same VM, with {@link StoredBootFile}s in place of paths. */
    ResolvedSpec stored(ResolvedSpec vm) {
        return vm.withBoot(vm.boot().renamed(file -> StoredBootFile.named(file)
                .orElseGet(() -> stored(vm.name(), Path.of(file)))
                .name()));
    }

    private StoredBootFile stored(String vm, Path file) {
        if (!Files.isRegularFile(file) || !Files.isReadable(file)) {
            throw new ClusterException(
                    ErrorCode.NOT_FOUND,
                    "VM " + vm + " starts from " + file + ", which host " + host
                            + " cannot read: copy it there, or name a node that has it by --node");
        }
        return FileWork.done(() -> {
            if (Files.size(file) > PackedVm.MOST_BOOT_BYTES) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        file + " has more than the " + (PackedVm.MOST_BOOT_BYTES >> 20)
                                + " MiB that a bundle takes of such a file");
            }
            return new StoredBootFile(chunks.keep(file).hex(), Hypervisors.isLinux(file));
        });
    }
}
