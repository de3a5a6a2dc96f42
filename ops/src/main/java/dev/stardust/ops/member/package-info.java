/**
 * The runtime of a node that belongs to a cluster: its settings, the start-up of its components, and background tasks
 * such as chunk replication and voter replacement.
 */
package dev.stardust.ops.member;
