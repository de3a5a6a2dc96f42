/**
 * The runtime of a node that belongs to a cluster: its settings, the start-up of its components, and background tasks
 * such as chunk replication and voter replacement.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.member;
