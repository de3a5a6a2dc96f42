package dev.stardust.chunk.volume;

import dev.stardust.chunk.store.SegmentDirectory;
import dev.stardust.chunk.store.TierLevel;
import dev.stardust.chunk.tier.memory.MemoryTierReader;
import java.io.IOException;

/**
 * A worker's read-only disk. It reads each chunk from the host's memory tier or else from its segment, and reports the
 * read, so that the node can tell hot chunks from cold ones.
 */
public final class TieredVolume extends ExtentVolume {
    /** Receives reads on the reading thread. Successive reads of one chunk count once. */
    @FunctionalInterface
    public interface Listener {
        void read(int extent, TierLevel tier, long latencyNs);
    }

    private final ExtentMap map;
    private final ManifestVolume segments;
    private final MemoryTierReader memory;
    private final Listener listener;
    private volatile int lastExtent = -1;

    /** @param segments the same disk without the memory tier */
    public TieredVolume(ExtentMap map, ManifestVolume segments, MemoryTierReader memory, Listener listener) {
        super(map);
        this.map = map;
        this.segments = segments;
        this.memory = memory;
        this.listener = listener;
    }

    @Override
    void require(int first, long offset, long end) throws ChunksAwaitedException {
        segments.require(first, offset, end);
    }

    @Override
    @SuppressWarnings("UnsynchronizedOverridesSynchronized") // A guest's reads load their chunks concurrently.
    public void read(long offset, long address, int length) throws IOException {
        readExtents(offset, address, length);
    }

    @Override
    void copy(int i, int from, long address, int length) throws IOException {
        long startNs = System.nanoTime();
        if (memory.copy(map.id(i), from, address, length)) {
            if (i != lastExtent) {
                listener.read(i, TierLevel.L1, System.nanoTime() - startNs);
            }
        } else if (segments.cache().copy(i, from, address, length)) {
            listener.read(i, SegmentDirectory.of(map.segment(i)).level(), System.nanoTime() - startNs);
        }
        lastExtent = i;
    }

    @Override
    void onRead(long offset, int length) {
        segments.onRead(offset, length);
    }

    @Override
    public synchronized void close() {
        segments.close();
    }
}
