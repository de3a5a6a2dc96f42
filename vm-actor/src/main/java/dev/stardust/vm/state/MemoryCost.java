package dev.stardust.vm.state;

import dev.stardust.vm.spec.Hypervisor;
import dev.stardust.vm.spec.Overhead;
import dev.stardust.vm.spec.PersistentMemory;
import dev.stardust.vm.spec.driver.Capability;

/** Computes the host memory that a VM needs when its guest uses all of its RAM. */
public final class MemoryCost {
    private MemoryCost() {}

    /** Predicts whether the VM gets a dedicated worker. */
    public static boolean hasOwnWorker(ResolvedSpec vm, Hypervisor on) {
        // NAT by passt needs a dedicated worker. Whether the host uses passt is unknown here, so assume that it does.
        boolean passt = !on.driver().has(Capability.USER_NETWORK)
                && on.driver().has(Capability.WORKER_CONNECTS)
                && vm.linux() != null
                && vm.networks().stream().anyMatch(ResolvedSpec.Nic::usesNat);
        return vm.strict()
                || passt
                || vm.extras().mounts()
                || vm.extras().replicatesDisks()
                || vm.extras().persistentMemory() != null;
    }

    static int mib(ResolvedSpec vm, Hypervisor on) {
        PersistentMemory persistent = vm.extras().persistentMemory();
        return vm.memoryMib()
                + (persistent == null ? 0 : persistent.costMib())
                + Overhead.mib(on, vm.memoryMib(), hasOwnWorker(vm, on));
    }
}
