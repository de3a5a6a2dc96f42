/**
 * The cluster's distributed chunk store: replicates chunks to the hosts that a hash ring selects, and fetches them from
 * any host that has them. Additional chunk sources plug in here.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.ring;
