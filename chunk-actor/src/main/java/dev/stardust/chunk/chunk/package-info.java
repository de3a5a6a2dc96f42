/**
 * Chunks, the content-addressed blocks of up to 64 KiB in which all images, disks and memory are stored: their ids
 * (BLAKE3), boundaries (FastCDC) and compression (zstd).
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.chunk;
