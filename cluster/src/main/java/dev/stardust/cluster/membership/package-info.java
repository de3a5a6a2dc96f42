/** Cluster membership: the hosts' addresses, which hosts are alive, and messaging to their actors. */
package dev.stardust.cluster.membership;
