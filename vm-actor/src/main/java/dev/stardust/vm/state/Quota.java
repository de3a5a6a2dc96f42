package dev.stardust.vm.state;

import dev.stardust.vm.spec.PersistentMemory;

/**
 * Limits the number of VMs and the total memory of a deployment, under the cluster state key {@code quotas/DEPLOYMENT}.
 * 0 means no limit.
 */
public record Quota(int vms, long memoryMib) {
    /** Returns the memory that a VM uses of its deployment's quota: RAM, persistent memory and reserve. */
    public static int countedMib(ResolvedSpec vm) {
        PersistentMemory persistent = vm.extras().persistentMemory();
        return vm.memoryMib() + (persistent == null ? 0 : persistent.costMib());
    }
}
