package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.NativeBuffer;
import dev.stardust.chunk.tier.memory.SharedView;
import java.io.IOException;
import java.util.function.IntConsumer;

/**
 * A read-only disk that reads from the host's shared memory cache, which all VMs with the same image use. On a miss, it
 * asks the node to cache the extent and reads the chunk itself.
 */
final class SharedVolume extends ExtentVolume {
    private final SharedView shared;
    private final ManifestVolume own;
    private final IntConsumer missing;

    private SharedVolume(SharedView shared, ManifestVolume own, IntConsumer missing) {
        super(own.extents());
        this.shared = shared;
        this.own = own;
        this.missing = missing;
    }

    /**
     * Creates the disk.
     *
     * @param own the same disk without the shared cache, used on a miss
     * @param shared the cache, which is closed with the disk
     * @param missing receives each extent that was a cache miss, on the reading thread
     */
    public static SharedVolume of(ManifestVolume own, SharedView shared, IntConsumer missing) {
        return new SharedVolume(shared, own, missing);
    }

    @Override
    void require(int first, long offset, long end) throws ChunksAwaitedException {
        own.require(first, offset, end);
    }

    @Override
    void copy(int i, int from, long address, int length) throws IOException {
        if (shared.has(i)) {
            NativeBuffer.copy(shared.address(extents().offset(i)) + from, address, length);
        } else {
            missing.accept(i);
            own.copy(i, from, address, length);
        }
    }

    @Override
    public synchronized void close() {
        shared.close();
    }
}
