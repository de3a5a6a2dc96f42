/** Formats the reports of benchmarks and soak tests, and summarizes test runs. */
package dev.stardust.chaos.report;
