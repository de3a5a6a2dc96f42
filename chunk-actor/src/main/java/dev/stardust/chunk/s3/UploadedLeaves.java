package dev.stardust.chunk.s3;

import dev.stardust.chunk.chunk.ChunkId;
import java.util.HashMap;
import java.util.Map;
import java.util.OptionalLong;

/**
 * Remembers the leaves of large manifests whose chunks are all in a repository, so that a later backup need not read
 * them. Forgets all when the repository may have lost a chunk. Thread safe.
 */
final class UploadedLeaves {
    /** Enough for about 7 TiB of different data. */
    private static final int MAX_LEAVES = 1 << 17;

    private final PackIndex index;
    private final Map<ChunkId, Long> storedBytes = new HashMap<>();
    private long losses;

    UploadedLeaves(PackIndex index) {
        this.index = index;
    }

    /** Returns the stored size of a leaf and its chunks, if they are known to be in the repository. */
    synchronized OptionalLong find(ChunkId leaf) {
        forgetIfOutdated();
        Long bytes = storedBytes.get(leaf);
        return bytes == null ? OptionalLong.empty() : OptionalLong.of(bytes);
    }

    /** @param lossesBefore what {@link PackIndex#losses} returned before the leaf's chunks were looked up */
    synchronized void add(ChunkId leaf, long bytes, long lossesBefore) {
        forgetIfOutdated();
        if (lossesBefore == losses) {
            storedBytes.put(leaf, bytes);
        }
    }

    private void forgetIfOutdated() {
        if (losses != index.losses() || storedBytes.size() > MAX_LEAVES) {
            losses = index.losses();
            storedBytes.clear();
        }
    }
}
