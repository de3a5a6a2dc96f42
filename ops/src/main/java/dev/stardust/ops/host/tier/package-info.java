/**
 * The storage tiers of this host: moving, pinning and prefetching chunks, and reporting where they are.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.host.tier;
