/** Implements the benchmarks of {@code stardust bench}, most of which compare Stardust with another tool. */
package dev.stardust.chaos.bench;
