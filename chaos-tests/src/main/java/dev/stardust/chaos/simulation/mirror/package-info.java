/**
 * Runs the state machines of disk mirroring on simulated disks, connections and cluster state.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.simulation.mirror;
