package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.kvm.KvmVcpu;

/**
 * The vCPU entry state after a CPU reset: real mode, 16 bytes below 4 GiB, where PC firmware starts (Intel SDM volume
 * 3, 9.1.4).
 */
record Reset() implements EntryState {
    @Override
    public void applyTo(KvmVcpu vcpu) {
        // KVM creates vCPUs in this state.
    }
}
