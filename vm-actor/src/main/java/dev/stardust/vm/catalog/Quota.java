package dev.stardust.vm.catalog;

/** The value of {@code quotas/DEPLOYMENT}: the most that its VMs may be and take together; 0 for no limit. */
public record Quota(int vms, long memoryMib) {}
