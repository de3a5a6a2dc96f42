/**
 * The cluster scheduler. The leader plans deploys, migrations, removals, drains and failovers one at a time, and then
 * executes them.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.actor;
