package dev.stardust.scheduler.placement;

import dev.stardust.vm.host.VmView;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.CpuFit;
import dev.stardust.vm.state.Mirrors;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.ResolvedSpec;
import dev.stardust.vm.state.StaleDisks;
import dev.stardust.vm.state.StartSource;
import dev.stardust.vm.state.VmEntry;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToIntFunction;

/**
 * The placement requirements and preferences of a VM.
 *
 * @param vm the VM's name
 * @param mibOn by host id, the additional memory that the VM needs there: guest RAM plus overhead
 * @param host the name of the only host that it may run on; empty for any
 * @param hypervisor the required hypervisor; empty for any
 * @param group the group whose VMs are spread evenly over the hosts (the deployment's name); empty for none
 * @param volumes the names of its volumes; the VM must run on the host that has them
 * @param liking by host id, a score bonus, as a fraction of the host's memory that counts as additionally free
 * @param shunned the ids of hosts that still hold an earlier VM of the same name
 * @param unfitOn by host id, why the host cannot run the VM
 * @param cpus the additional vCPUs and CPU load
 * @param resumesOn by host id, whether the host could resume the VM's saved memory; other hosts are the last choice
 */
public record PlacementRequest(
        String vm,
        ToIntFunction<String> mibOn,
        String host,
        String hypervisor,
        String group,
        Set<String> volumes,
        RunPolicy rules,
        Map<String, Double> liking,
        Set<String> shunned,
        Function<String, Optional<String>> unfitOn,
        CpuNeed cpus,
        Predicate<String> resumesOn) {
    /** The bonus for the host of the VM named by {@code with}. It outweighs any difference in load. */
    static final double BESIDE = 2;

    /** The bonus for a host that has the VM's replicated data. It outweighs any difference in free memory. */
    private static final double STANDBY = 1;

    public PlacementRequest {
        volumes = Set.copyOf(volumes);
    }

    /** Creates the demand of a VM without saved memory. */
    public PlacementRequest(
            String vm,
            ToIntFunction<String> mibOn,
            String host,
            String hypervisor,
            String group,
            Set<String> volumes,
            RunPolicy rules,
            Map<String, Double> liking,
            Set<String> shunned,
            Function<String, Optional<String>> unfitOn,
            CpuNeed cpus) {
        this(vm, mibOn, host, hypervisor, group, volumes, rules, liking, shunned, unfitOn, cpus, any -> true);
    }

    /** Returns the demand of a VM that may go to any host and takes its volumes with it. */
    public static PlacementRequest of(ClusterState state, VmEntry vm, String hypervisor) {
        String name = vm.spec().name();
        Placement other = vm.ruled().with() == null
                ? null
                : state.placements().get(vm.ruled().with());
        Map<String, Double> liking = new HashMap<>();
        Mirrors.hostsWithAll(state, Mirrors.namesOf(vm.spec())).forEach(host -> liking.put(host, STANDBY));
        if (other != null) {
            liking.merge(other.host(), BESIDE, Double::sum);
        }
        return new PlacementRequest(
                name,
                host -> Overcommit.needMib(state, vm, host),
                "",
                hypervisor,
                vm.group(),
                Set.of(),
                vm.ruled(),
                liking,
                StaleDisks.hostsOf(state, name),
                host -> state.unfit(vm, host).or(() -> Overcommit.shortage(state, host)),
                CpuNeed.of(state, vm));
    }

    /** Like {@link #of}, for a VM that may leave its host. Its memory there is what the move would free. */
    public static PlacementRequest leaving(ClusterState state, VmEntry vm, String hypervisor) {
        PlacementRequest any = of(state, vm, hypervisor);
        String source = state.placed(any.vm).host();
        int freedMib = Overcommit.freedMib(state, vm, source);
        return new PlacementRequest(
                any.vm,
                host -> host.equals(source) ? freedMib : any.mibOn.applyAsInt(host),
                any.host,
                any.hypervisor,
                any.group,
                any.volumes,
                any.rules,
                any.liking,
                any.shunned,
                any.unfitOn,
                any.cpus,
                any.resumesOn);
    }

    /**
     * Returns a copy for a VM that starts with this spec. A host that would refuse its saved memory is the last choice,
     * or no choice if the VM has nothing to boot instead.
     */
    public PlacementRequest starting(ClusterState state, ResolvedSpec spec) {
        String saved = StartSource.of(spec).isColdBoot() ? null : spec.cpus().features();
        if (saved == null && spec.needs().isEmpty()) {
            return this;
        }
        Function<String, Optional<String>> refusals = CpuFit.refusals(state, spec, spec.needs(), saved);
        boolean canBoot = spec.linux() != null || spec.boot().kernel() != null;
        return new PlacementRequest(
                vm,
                mibOn,
                host,
                hypervisor,
                group,
                volumes,
                rules,
                liking,
                shunned,
                canBoot ? unfitOn : alsoUnfit(refusals),
                cpus,
                id -> refusals.apply(id).isEmpty());
    }

    private Function<String, Optional<String>> alsoUnfit(Function<String, Optional<String>> more) {
        return id -> unfitOn.apply(id).or(() -> more.apply(id));
    }

    /** Returns a copy for the live migration of a guest with this status. */
    public PlacementRequest migrating(ClusterState state, VmView guest) {
        Function<String, Optional<String>> refusals =
                CpuFit.refusals(state, state.vms().get(vm).spec(), guest.hypervisorName(), guest.cpuFeatures());
        return new PlacementRequest(
                vm,
                mibOn,
                host,
                guest.hypervisorName(),
                group,
                volumes,
                rules,
                liking,
                shunned,
                alsoUnfit(refusals),
                cpus);
    }

    /** Returns a copy that requires the named host, if any, and the host of these volumes. */
    public PlacementRequest bound(String hostName, Set<String> itsVolumes) {
        return new PlacementRequest(
                vm, mibOn, hostName, hypervisor, group, itsVolumes, rules, liking, shunned, unfitOn, cpus, resumesOn);
    }

    /** Returns a copy with additional host bonuses. */
    public PlacementRequest liking(Map<String, Double> more) {
        Map<String, Double> all = new HashMap<>(more);
        liking.forEach((id, share) -> all.merge(id, share, Math::max));
        return new PlacementRequest(
                vm, mibOn, host, hypervisor, group, volumes, rules, all, shunned, unfitOn, cpus, resumesOn);
    }

    /**
     * Returns the order in which to place VMs that leave a host: by priority, then largest first, because small VMs fit
     * into the remaining space.
     */
    static Comparator<PlacementRequest> placementOrder(String host) {
        return Comparator.<PlacementRequest>comparingInt(
                        demand -> -demand.rules().priority())
                .thenComparingInt(demand -> -demand.mibOn().applyAsInt(host));
    }
}
