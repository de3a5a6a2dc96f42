package dev.stardust.chunk.volume;

import dev.stardust.chunk.chunk.ChunkId;

/**
 * The header of a volume in a local store: its size and backing store, without its written data.
 *
 * @param base the backing store: a manifest's root id, a layer's id, or {@link ChunkId#ZERO} for zeros
 * @param baseIsLayer whether {@code base} is a layer's id
 * @param sizeBytes the volume's size, which may differ from that of the backing store
 * @param number a generation number that the delta's header repeats, so that a stale delta is not used
 */
public record TinyHeader(ChunkId base, boolean baseIsLayer, long sizeBytes, int number) {
    /** Returns the base id that the header of this volume's delta must contain. */
    ChunkId deltaBase() {
        return new ChunkId(0, 0, 0, Integer.toUnsignedLong(number));
    }
}
