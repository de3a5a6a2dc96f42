/** The processes of a host: a node from its start until it is in a cluster, and workers. */
package dev.stardust.ops.node;
