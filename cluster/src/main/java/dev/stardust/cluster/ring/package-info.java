/** Weighted consistent hashing, which decides which hosts store each chunk. */
package dev.stardust.cluster.ring;
