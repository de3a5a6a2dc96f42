package dev.stardust.chunk.manifest;

import dev.stardust.chunk.chunk.ChunkId;

/**
 * The result of importing an image into a chunk store.
 *
 * @param root the id under which the manifest is stored
 * @param manifest the manifest
 * @param sizeBytes the image's size, holes included
 * @param sha256 the SHA-256 of the whole image, with holes as zeros, in lower-case hex; empty if not requested
 * @param chunks the number of chunks in the manifest, counting duplicates
 * @param newChunks the number of chunks that were not stored before
 * @param storedBytes the bytes by which the store grew
 */
public record ImportResult(
        ChunkId root,
        Manifest manifest,
        long sizeBytes,
        String sha256,
        long chunks,
        long newChunks,
        long storedBytes) {}
