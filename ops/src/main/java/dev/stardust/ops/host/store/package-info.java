/**
 * The upkeep of this host's chunk store: checks, surplus copies, free space, and the settings of the hash ring.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.host.store;
