package dev.stardust.vm.catalog;

import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.VmSpec;
import java.util.List;
import java.util.Optional;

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
        CpuTemplate level =
                CpuTemplate.labelled(ClusterSetting.CPU_BASELINE.in(picture)).orElseThrow();
        return vm.with(new Cpus(vm.cpus().count(), level));
    }

    /** What whoever sets that level has to know of the hosts; empty if all have it, as far as they have told. */
    public static Optional<String> warning(String level, Picture picture) {
        List<String> lacking = picture.hosts().values().stream()
                .flatMap(host -> host.hypervisors().stream()
                        .filter(hypervisor -> host.lacks(hypervisor, level))
                        .map(hypervisor -> host.name() + " (" + hypervisor.label() + ")"))
                .sorted()
                .toList();
        return lacking.isEmpty()
                ? Optional.empty()
                : Optional.of(level + " is lacking on " + String.join(", ", lacking)
                        + ": VMs that get this level do not go there; set a lower one to use all hosts");
    }
}
