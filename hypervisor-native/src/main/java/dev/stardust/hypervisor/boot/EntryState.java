package dev.stardust.hypervisor.boot;

import dev.stardust.hypervisor.kvm.KvmVcpu;

/** The initial vCPU registers that a boot protocol requires. The data that they point to is already in guest memory. */
public sealed interface EntryState permits LongMode, ProtectedMode, Reset {
    /** Sets segment, control and general registers of a vCPU that has not run. */
    void applyTo(KvmVcpu vcpu);
}
