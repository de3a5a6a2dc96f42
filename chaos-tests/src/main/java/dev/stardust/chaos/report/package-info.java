/**
 * Formats the reports of benchmarks and soak tests, and summarizes test runs.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.report;
