package dev.stardust.vm.state;

import dev.stardust.hypervisor.kvm.CpuFeatureSet;
import dev.stardust.vm.spec.Hypervisor;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * Decides whether a host can resume a guest, from the CPU features that the guest has seen and those that the host has
 * published. Guests and hosts of older versions have recorded none, so only the attempt shows whether they fit.
 */
public final class CpuFit {
    private CpuFit() {}

    /**
     * Returns, by host id, why the host would refuse a guest, as a phrase that follows the host's name.
     *
     * @param hypervisor the name of the hypervisor that the guest needs; empty for any
     * @param features the text of the guest's {@link CpuFeatureSet}, or null
     */
    public static Function<String, Optional<String>> refusals(
            ClusterState state, ResolvedSpec vm, String hypervisor, String features) {
        boolean linuxOnVmm = vm.linux() != null && hypervisor.equals(Hypervisor.KVM.label());
        Optional<CpuFeatureSet> guest = Optional.ofNullable(features).map(CpuFeatureSet::parse);
        return id -> state.find(Kind.HOSTS, id)
                .flatMap(host -> linuxOnVmm && host.vmmProblem() != null
                        ? Optional.of("cannot run Linux on Stardust's VMM (" + host.vmmProblem() + ")")
                        : guest.flatMap(seen -> refusal(host, seen)));
    }

    private static Optional<String> refusal(HostEntry host, CpuFeatureSet guest) {
        return offeredBy(host).stream()
                .filter(offered -> withoutAccelerator(offered).equals(withoutAccelerator(guest)))
                .findFirst()
                .flatMap(offered -> refusal(offered, guest));
    }

    private static Optional<String> refusal(CpuFeatureSet host, CpuFeatureSet guest) {
        if (!host.hypervisor().equals(guest.hypervisor())) {
            return Optional.of(
                    "has the hypervisor " + host.hypervisor() + ", but the guest has booted on " + guest.hypervisor());
        }
        if (!guest.vendor().equals(CpuFeatureSet.ANY_VENDOR) && !guest.isLike(host)) {
            return Optional.of(
                    "has the CPU vendor " + host.vendor() + ", but the guest has booted on " + guest.vendor());
        }
        return Optional.of(guest.missingOn(host))
                .filter(missing -> !missing.isEmpty())
                .map(missing -> "lacks CPU features that the guest has seen (" + missing.summary()
                        + "; guests that boot after '" + CpuBaseline.SET_CLUSTER + "' do not see them)");
    }

    static List<CpuFeatureSet> offeredBy(HostEntry host) {
        return host.cpuFeatures().stream().map(CpuFeatureSet::parse).toList();
    }

    private static String withoutAccelerator(CpuFeatureSet set) {
        return set.hypervisor().split("/", 2)[0];
    }
}
