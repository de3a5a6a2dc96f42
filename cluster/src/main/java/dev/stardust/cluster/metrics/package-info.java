/**
 * The measurements that a node's components report for its metrics.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.cluster.metrics;
