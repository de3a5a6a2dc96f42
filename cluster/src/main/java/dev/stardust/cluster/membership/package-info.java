/**
 * Cluster membership: the hosts' addresses, which hosts are alive, and messaging to their actors.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.membership;
