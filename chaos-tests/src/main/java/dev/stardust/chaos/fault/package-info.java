/** Injects network, process, disk and clock faults into real local clusters, and checks that they recover. */
package dev.stardust.chaos.fault;
