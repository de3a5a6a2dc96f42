/**
 * The shared memory cache for disks: VMs on one host that use the same image share one decompressed copy of its data.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.tier.memory;
