/**
 * Simulates clusters deterministically under random faults. The real decision logic runs against a simulated clock,
 * network and disks, and a seed reproduces each run.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.simulation;
