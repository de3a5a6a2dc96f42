package dev.stardust.vm.catalog;

import dev.stardust.hypervisor.kvm.CpuTemplate;
import dev.stardust.vm.spec.Cpus;
import dev.stardust.vm.spec.VmSpec;
import java.util.List;
import java.util.Optional;

/**
 * Applies the cluster's {@code cpu-baseline} setting to new VMs, so that they can migrate between hosts with different
 * CPUs.
 */
public final class CpuBaseline {
    private CpuBaseline() {}

    /**
     * Returns the spec with the baseline applied. An existing VM with the host CPU model, or a VM from a base, keeps
     * its CPU.
     */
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

    /** Returns a warning that lists the hosts known to lack that CPU level, or empty if there are none. */
    public static Optional<String> warning(String level, Picture picture) {
        List<String> lacking = picture.hosts().values().stream()
                .flatMap(host -> host.hypervisors().stream()
                        .filter(hypervisor -> host.lacks(hypervisor, level))
                        .map(hypervisor -> host.name() + " (" + hypervisor.label() + ")"))
                .sorted()
                .toList();
        return lacking.isEmpty()
                ? Optional.empty()
                : Optional.of("CPU level " + level + " is not supported on " + String.join(", ", lacking)
                        + ": VMs with this level will not be placed there. Set a lower level to use all hosts");
    }
}
