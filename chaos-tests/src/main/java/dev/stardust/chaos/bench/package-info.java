/**
 * Implements the benchmarks of {@code stardust bench}, most of which compare Stardust with another tool.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.bench;
