/** Clusters that are only their decisions, under seeded histories of faults. */
package dev.stardust.chaos.simulation;
