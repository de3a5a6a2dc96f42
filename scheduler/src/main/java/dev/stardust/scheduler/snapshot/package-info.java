/** Snapshots of VMs: made, named and removed, when somebody asks or by a schedule. */
package dev.stardust.scheduler.snapshot;
