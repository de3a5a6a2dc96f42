/**
 * Cluster-wide garbage collection, which frees the chunks that nothing references.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.collect;
