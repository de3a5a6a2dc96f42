/**
 * The services for VM snapshots: creation, comparison, restore and clones.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.workload.snapshot;
