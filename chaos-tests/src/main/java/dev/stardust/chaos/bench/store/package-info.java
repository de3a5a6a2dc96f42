/** Benchmarks the speed and space use of the chunk store, and compares it with backup and archive tools. */
package dev.stardust.chaos.bench.store;
