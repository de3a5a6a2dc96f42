/**
 * The entry points of the node and worker processes, and a node's life cycle: creating or joining a cluster, switching
 * to TLS, and recovery.
 */
package dev.stardust.ops.node;
