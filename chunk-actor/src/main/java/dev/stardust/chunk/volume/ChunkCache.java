package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.FastCdc;
import dev.stardust.chunk.chunk.NativeBuffer;
import java.io.IOException;
import java.util.Arrays;

/**
 * An LRU cache of a disk's decompressed extents, with up to {@link #SLOTS} buffers of 64 KiB (4 MiB) that are allocated
 * on demand. Not thread safe.
 */
final class ChunkCache {
    static final int SLOTS = 64;

    /** Loads an extent's bytes to an address. */
    @FunctionalInterface
    interface Loader {
        void load(int extent, long address) throws IOException;
    }

    private final Loader loader;
    private final NativeBuffer[] memory = new NativeBuffer[SLOTS];
    private final int[] extents = new int[SLOTS];
    private final long[] used = new long[SLOTS];
    private long clock;
    private long loads;

    ChunkCache(Loader loader) {
        this.loader = loader;
        Arrays.fill(extents, -1);
    }

    /** Returns the address of the extent's bytes, which is valid until the next call. */
    long address(int extent) throws IOException {
        int oldest = 0;
        for (int i = 0; i < SLOTS; i++) {
            if (extents[i] == extent) {
                used[i] = ++clock;
                return memory[i].address();
            }
            if (used[i] < used[oldest]) {
                oldest = i;
            }
        }
        if (memory[oldest] == null) {
            memory[oldest] = new NativeBuffer(FastCdc.MAX_CHUNK_BYTES);
        }
        extents[oldest] = -1;
        loader.load(extent, memory[oldest].address());
        loads++;
        extents[oldest] = extent;
        used[oldest] = ++clock;
        return memory[oldest].address();
    }

    /** Returns the number of loads so far. */
    long loads() {
        return loads;
    }
}
