package dev.stardust.chunk.tier.memory;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.chunk.manifest.Manifest;

/** Learns which disks are in use, in order to keep their data in memory. Implementations are thread safe. */
public interface DiskCache {
    /** Registers a VM that is about to read a disk. May block while data is loaded. */
    void use(String user, ChunkId root, Manifest manifest);

    /** Registers a VM that maps the start of the disk, which therefore needs no second copy in memory. */
    default void use(String user, ChunkId root, Manifest manifest, long mappedBytes) {
        use(user, root, manifest);
    }

    /** Registers a VM that is already running. Never waits for another host. */
    default void resume(String user, ChunkId root) {}

    /** Removes a VM from all disks. */
    void release(String user);
}
