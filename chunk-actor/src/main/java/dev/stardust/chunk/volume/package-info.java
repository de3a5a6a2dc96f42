/**
 * Block volumes made of chunks, and the copy-on-write layer that a running guest writes to.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.volume;
