package dev.stardust.chunk.tier.memory;

import dev.stardust.chunk.chunk.ChunkId;
import dev.stardust.hypervisor.libc.MappedMemory;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;

/**
 * The layout of a disk's shared memory cache file, {@code ROOT.disk}: a header page, a bitmap of the cached extents,
 * and the disk's bytes. The file is on an in-memory file system and does not survive a reboot; see {@code
 * docs/formats.md}.
 *
 * @param root the id of the disk's manifest
 * @param sizeBytes the disk's size
 * @param extents the number of extents
 */
record SharedLayout(ChunkId root, long sizeBytes, long extents) {
    static final int HEADER_BYTES = 24 + ChunkId.BYTES;

    private static final long MAGIC = 0x3145524148534453L; // "SDSHARE1"

    Path file(Path directory) {
        return directory.resolve(root + ".disk");
    }

    /** Returns the file offset of the bitmap of cached extents. */
    long presentAt() {
        return MappedMemory.PAGE_SIZE;
    }

    /** Returns the file offset of the disk's first byte. */
    long dataAt() {
        return presentAt() + pages(SharedBits.bytes(extents));
    }

    long fileBytes() {
        return dataAt() + pages(sizeBytes);
    }

    private static long pages(long bytes) {
        return (bytes + MappedMemory.PAGE_SIZE - 1) / MappedMemory.PAGE_SIZE * MappedMemory.PAGE_SIZE;
    }

    /** Returns the file header in a direct buffer. */
    ByteBuffer header() {
        ByteBuffer header = ByteBuffer.allocateDirect(HEADER_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        header.putLong(0, MAGIC).putLong(8, sizeBytes).putLong(16, extents);
        root.put(header, 24);
        return header;
    }
}
