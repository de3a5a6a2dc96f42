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
    long address(int i) throws IOException {
        return cache.address(i);
    }

    @Override
    public void close() {}
}
