/**
 * The time to live of VMs, snapshots and clones of deployments: its renewal, and the removal by the leader.
 *
 * <p>Internal: not part of the supported API.
 */
package dev.stardust.ops.workload.expiry;
