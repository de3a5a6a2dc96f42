package dev.stardust.hypervisor.virtio.blk;

import java.io.IOException;

/**
 * The chunks behind one disk. No result may depend on other disks, or on which chunks the host has. Offsets and lengths
 * are in bytes and lie within the disk. Thread-safe.
 */
public interface DiskContent {
    /** Returns the id of the manifest that the disk is based on, as 64 hex digits. */
    String identity();

    /** Returns the extent that contains a byte. It reads no data. */
    DiskExtent describe(long offset);

    /** Starts to load a range in the background. */
    void prefetch(long offset, long length);

    /**
     * Opens an immutable file with a chunk, padded to {@link DiskExtent#MAX_CHUNK_BYTES}.
     *
     * @return a descriptor, which the caller closes
     * @throws BackendWaitException if the file is not ready yet
     * @throws IOException if the disk does not have this content at the chunk's offset
     */
    int open(DiskExtent chunk) throws IOException;
}
