/**
 * The parts of {@code stardust bench cluster} that measure a growing cluster, failover and replicated disks.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chaos.bench.cluster;
