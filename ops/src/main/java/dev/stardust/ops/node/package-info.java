/**
 * The entry points of the node and worker processes, and a node's life cycle: creating or joining a cluster, switching
 * to TLS, and recovery.
 *
 * <p>Internal: not part of the supported API, except for {@link dev.stardust.ops.node.EmbeddedNode}.
 */
package dev.stardust.ops.node;
