package dev.stardust.chunk.chunk;

import java.nio.ByteBuffer;

/**
 * A chunk in the form in which it is stored and sent: compressed if that saves enough space.
 *
 * @param id the BLAKE3 hash of the uncompressed bytes
 * @param rawLength the uncompressed length, 1..65536
 * @param compressed whether {@code bytes} is one zstd frame
 * @param bytes the stored bytes between position and limit
 */
public record StoredChunk(ChunkId id, int rawLength, boolean compressed, ByteBuffer bytes) {}
