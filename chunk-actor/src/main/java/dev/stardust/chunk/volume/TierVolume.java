package dev.stardust.chunk.volume;

import dev.stardust.chunk.store.ChunkReader;
import java.io.IOException;

/** The disk of an extent map as the node reads it: by chunk id, from whichever tier has the chunk. */
final class TierVolume extends ExtentVolume {
    private final ChunkCache cache;

    TierVolume(ExtentMap map, ChunkReader chunks) {
        super(map);
        cache = new ChunkCache((i, address) -> chunks.read(map.id(i), map.length(i), address));
    }

    @Override
    void copy(int i, int from, long address, int length) throws IOException {
        cache.copy(i, from, address, length);
    }

    @Override
    public void close() {}
}
