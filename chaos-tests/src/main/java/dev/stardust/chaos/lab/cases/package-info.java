/**
 * Contains the test cases and benchmarks that run unmodified Linux guests on Stardust's VMM.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.lab.cases;
