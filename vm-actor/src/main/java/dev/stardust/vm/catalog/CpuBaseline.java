package dev.stardust.vm.catalog;

import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.VmSpec;
import java.util.Locale;

/** Gives VMs the level of CPU that all hosts of their cluster have, so that any host will do. */
public final class CpuBaseline {
    private CpuBaseline() {}

    /** A VM as it is to be made. One that sees its host's CPU already keeps that, and one from saved memory has the CPU of then. */
    public static VmSpec over(VmSpec vm, Picture picture) {
        boolean keeps = picture.find(Kind.VMS, vm.name())
                .filter(there -> there.spec().cpus().template() == CpuTemplate.HOST)
                .isPresent();
        if (keeps || vm.base() != null || vm.cpus().template() != CpuTemplate.HOST) {
            return vm;
        }
        String level =
                ClusterSetting.CPU_BASELINE.in(picture).toUpperCase(Locale.ROOT).replace('-', '_');
        return vm.with(new Cpus(vm.cpus().count(), CpuTemplate.valueOf(level)));
    }
}
