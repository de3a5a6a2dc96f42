/**
 * Creates, records and removes VM snapshots, on request or on a schedule.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.scheduler.snapshot;
