/**
 * Provides the entry point and shared helpers of the benchmark, soak test, chaos and simulation commands.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos;
