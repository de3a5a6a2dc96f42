/**
 * The cluster scheduler. The leader plans deploys, migrations, removals, drains and failovers one at a time, and then
 * executes them.
 *
 * <p>Rules belong in {@code placement}, {@code deploy} or {@code move}. The plans that use {@code VmChange} or {@code
 * DeploymentPlan} are here because these released types cannot move, and packages must have no cycles.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.actor;
