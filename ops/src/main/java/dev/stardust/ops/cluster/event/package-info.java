/**
 * The merged event log of the cluster, and its stream.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.cluster.event;
