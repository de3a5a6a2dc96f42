package dev.stardust.vm.snapshot;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.vm.spec.VolumeMount;
import dev.stardust.vm.state.ResolvedSpec;
import java.util.List;
import java.util.stream.Stream;

/**
 * A snapshot whose chunks are stored.
 *
 * @param spec the VM's spec with the saved disks, volumes, memory and device state
 * @param storedBytes bytes that were new to the chunk store
 * @param pausedUs how long the guest was paused, in microseconds
 * @param copiedBytes the bytes of memory that were copied and hashed; null without memory
 */
public record Snapshot(ResolvedSpec spec, long storedBytes, long pausedUs, Long copiedBytes) {
    /** Returns the manifests of the disks, then those of the volumes. A read-only volume has null. */
    List<ChunkId> roots() {
        Stream<String> disks = spec.disks().stream().map(ResolvedSpec.Disk::manifest);
        Stream<String> volumes = spec.extras().volumes().stream().map(VolumeMount::content);
        return Stream.concat(disks, volumes)
                .map(id -> id == null ? null : ChunkId.ofHex(id))
                .toList();
    }
}
