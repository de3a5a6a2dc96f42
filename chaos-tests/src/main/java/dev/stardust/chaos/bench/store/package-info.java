/**
 * Benchmarks the speed and space use of the chunk store, and compares it with backup and archive tools.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.bench.store;
