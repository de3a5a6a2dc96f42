/**
 * The cluster's distributed chunk store: replicates chunks to the hosts that a hash ring selects, and fetches them from
 * any host that has them. Additional chunk sources plug in here.
 */
package dev.stardust.chunk.ring;
