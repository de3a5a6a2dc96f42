/**
 * Background deduplication of guest writes, and the disk usage of a host.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.vm.dedup;
