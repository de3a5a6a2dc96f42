/**
 * Injects network, process, disk and clock faults into real local clusters, and checks that they recover.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.fault;
