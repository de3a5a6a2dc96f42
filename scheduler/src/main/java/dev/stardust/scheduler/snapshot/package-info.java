/** Creates, records and removes VM snapshots, on request or on a schedule. */
package dev.stardust.scheduler.snapshot;
