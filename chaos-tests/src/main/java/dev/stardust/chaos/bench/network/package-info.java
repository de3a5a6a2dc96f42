/**
 * The benchmark of the cluster network: throughput, the gap during a migration, and the time for a change to spread.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.bench.network;
