/** Cluster-wide garbage collection, which frees the chunks that nothing references. */
package dev.stardust.scheduler.collect;
