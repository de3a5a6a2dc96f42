package dev.stardust.scheduler.placement;

import dev.stardust.vm.catalog.CpuUseEntry;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.VmEntry;

/**
 * What a VM adds to the CPUs of a host.
 *
 * @param millicores its measured load, in thousandths of one CPU
 */
public record CpuNeed(int vcpus, int millicores) {
    public static final CpuNeed NONE = new CpuNeed(0, 0);

    static CpuNeed of(Picture picture, VmEntry vm) {
        return new CpuNeed(
                vm.mostCpus(), CpuUseEntry.ofVm(picture, vm.spec().name()).wanted());
    }

    CpuNeed plus(CpuNeed more) {
        return new CpuNeed(vcpus + more.vcpus, millicores + more.millicores);
    }
}
