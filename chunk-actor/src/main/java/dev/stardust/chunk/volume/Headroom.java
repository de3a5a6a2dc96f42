package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.store.DiskFullException;
import dev.stardust.chunk.store.NativeFile;
import java.io.IOException;

/**
 * What guests leave of a disk to their host, so that it can write down what it does, as the removal of a VM, and start: the last
 * 64 MiB, or a sixteenth of a smaller disk.
 */
public final class Headroom {
    private static final long BYTES = 64 << 20;
    private static final long SHARE = 16;

    private final NativeBuffer statfs = new NativeBuffer(NativeFile.STATFS_BYTES);

    Headroom() {}

    /** How many bytes that is of a disk of this size. */
    public static long of(long diskBytes) {
        return Math.min(BYTES, diskBytes / SHARE);
    }

    /** @throws DiskFullException when the file system of that file has no more than that left */
    void check(NativeFile file) throws IOException {
        file.statfs(statfs.address());
        long blockBytes = statfs.buffer().getLong(NativeFile.BLOCK_BYTES_AT);
        long wanted = of(statfs.buffer().getLong(NativeFile.BLOCKS_AT) * blockBytes);
        if (statfs.buffer().getLong(NativeFile.AVAILABLE_AT) * blockBytes < wanted) {
            throw new DiskFullException(file.path());
        }
    }
}
