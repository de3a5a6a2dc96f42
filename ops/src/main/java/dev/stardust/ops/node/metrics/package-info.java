/**
 * A node's Prometheus metrics and its readiness.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.node.metrics;
