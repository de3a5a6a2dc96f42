package dev.stardust.scheduler.placement;

import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CpuUseEntry;
import dev.stardust.vm.state.VmEntry;

/**
 * What a VM adds to the CPUs of a host.
 *
 * @param millicores its measured load, in thousandths of one CPU
 */
public record CpuNeed(int vcpus, int millicores) {
    public static final CpuNeed NONE = new CpuNeed(0, 0);

    static CpuNeed of(ClusterState state, VmEntry vm) {
        return new CpuNeed(
                vm.mostCpus(), CpuUseEntry.ofVm(state, vm.spec().name()).wanted());
    }

    CpuNeed plus(CpuNeed more) {
        return new CpuNeed(vcpus + more.vcpus, millicores + more.millicores);
    }
}
