/** Counters and latency histograms for virtual devices. */
package dev.stardust.hypervisor.metrics;
