/**
 * The scheduler's actor and its client. The leader plans requests one at a time, executes the plans in parallel, and
 * runs the periodic duties.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.actor;
