/**
 * The services for the cluster as a whole: status, hosts, drains, rebalancing, settings and storage.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cluster;
