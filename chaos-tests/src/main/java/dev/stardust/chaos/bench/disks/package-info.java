/**
 * Benchmarks replicated volumes: their speed and space, and the time to start and to fail over.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.bench.disks;
