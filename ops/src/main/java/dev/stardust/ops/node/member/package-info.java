/**
 * A node's membership in its cluster: its lease, the wiring that starts its components, and its reactions to hosts that
 * join or leave.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.node.member;
