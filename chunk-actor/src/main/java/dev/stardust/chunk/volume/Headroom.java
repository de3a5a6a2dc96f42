package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;

/**
 * The free space that guest writes must leave on the host's disk: 64 MiB, or a sixteenth of a small disk. The node
 * needs this reserve to start and to record changes such as the removal of a VM.
 */
public final class Headroom {
    private static final long BYTES = 64 << 20;
    private static final long SHARE = 16;

    private final NativeBuffer statfs = new NativeBuffer(NativeFile.STATFS_BYTES);

    Headroom() {}

    /** Returns the reserve in bytes for a disk of this size. */
    public static long of(long diskBytes) {
        return Math.min(BYTES, diskBytes / SHARE);
    }

    /** @throws DiskFullException if the file's file system has less free space than the reserve */
    void check(NativeFile file) throws IOException {
        check(file, 0);
    }

    /** Also requires space for bytes that are yet to be written. */
    void check(NativeFile file, long plannedBytes) throws IOException {
        file.statfs(statfs.address());
        long blockBytes = statfs.buffer().getLong(NativeFile.BLOCK_BYTES_AT);
        long wanted = of(statfs.buffer().getLong(NativeFile.BLOCKS_AT) * blockBytes);
        if (statfs.buffer().getLong(NativeFile.AVAILABLE_AT) * blockBytes < wanted + plannedBytes) {
            throw new DiskFullException(file.path());
        }
    }
}
