/**
 * Runs the scheduled jobs of deployments when they are due.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.job;
