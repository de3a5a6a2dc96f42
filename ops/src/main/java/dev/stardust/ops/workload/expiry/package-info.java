/** The time to live of VMs, snapshots and clones of deployments: its renewal, and the removal by the leader. */
package dev.stardust.ops.workload.expiry;
