package dev.stardust.vm.catalog;

/**
 * Limits the number of VMs and the total memory of a deployment, under the cluster state key {@code quotas/DEPLOYMENT}.
 * 0 means no limit.
 */
public record Quota(int vms, long memoryMib) {}
