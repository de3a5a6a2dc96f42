/** Contains the test cases and benchmarks that run unmodified Linux guests on Stardust's VMM. */
package dev.stardust.chaos.lab.cases;
