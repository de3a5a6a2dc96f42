/**
 * Benchmarks density: host memory per VM, wake-up and container start times, and the import of a layer.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.bench.density;
