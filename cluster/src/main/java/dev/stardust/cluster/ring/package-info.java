/**
 * Weighted consistent hashing, which decides which hosts store each chunk.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.ring;
