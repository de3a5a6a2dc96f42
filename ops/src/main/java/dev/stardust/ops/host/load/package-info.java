/**
 * The memory and CPU load of this host: its reports, its history, and the caches that memory pressure drops.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.host.load;
