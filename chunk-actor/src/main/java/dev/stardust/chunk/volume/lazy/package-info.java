/**
 * Lazy loading of disks and saved memory: fetches missing chunks while VMs already run on them, and repairs chunks that
 * reads find damaged.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.chunk.volume.lazy;
