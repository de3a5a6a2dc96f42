/**
 * Counters and latency histograms for virtual devices.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.hypervisor.metrics;
