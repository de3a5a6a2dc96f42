/** Provides the entry point and shared helpers of the benchmark, soak test, chaos and simulation commands. */
package dev.stardust.chaos;
