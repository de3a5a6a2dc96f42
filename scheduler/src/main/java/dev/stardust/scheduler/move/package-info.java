/**
 * Moves VMs and volumes between hosts. A migration, a drain or a rebalance chooses the moves, and {@link
 * dev.stardust.scheduler.move.MoveExecutor} executes them.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.move;
