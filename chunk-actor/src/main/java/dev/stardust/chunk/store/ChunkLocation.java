package dev.stardust.chunk.store;

/**
 * The location of a chunk's record in the chunk store's segment files.
 *
 * @param segment the segment file's number
 * @param offset the file offset of the record's header
 * @param storedLength the stored length in bytes
 * @param rawLength the uncompressed length, 1..65536
 * @param compressed whether the stored bytes are a zstd frame
 */
public record ChunkLocation(int segment, int offset, int storedLength, int rawLength, boolean compressed) {}
