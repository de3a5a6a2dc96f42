/**
 * The benchmark of the dashboard: a real node and a real browser, with simulated hosts and VMs.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.bench.dashboard;
