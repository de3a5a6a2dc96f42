/**
 * One host's chunk store: append-only segment files, an in-memory index, garbage collection, scrubbing, and lock-free
 * reading from other processes.
 */
package dev.stardust.chunk.store;
