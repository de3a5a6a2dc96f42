/**
 * One host's chunk store: append-only segment files, an in-memory index, garbage collection, scrubbing, and lock-free
 * reading from other processes.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.store;
