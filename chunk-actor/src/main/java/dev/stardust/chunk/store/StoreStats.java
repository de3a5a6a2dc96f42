package dev.stardust.chunk.store;

/**
 * The size statistics of a chunk store.
 *
 * @param chunks the number of chunks
 * @param rawBytes their uncompressed size
 * @param storedBytes their stored size, without record headers
 * @param segments the number of segment files
 * @param damagedBytes the bytes in segments that hold no readable record
 * @param indexBytes the memory that the index uses
 */
public record StoreStats(
        long chunks, long rawBytes, long storedBytes, int segments, long damagedBytes, long indexBytes) {}
