package dev.stardust.scheduler.placement;

import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.VmEntry;
import dev.stardust.vm.spec.Rules;
import java.util.Comparator;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;

/**
 * What a VM asks of its host.
 *
 * @param vm the VM's name
 * @param mibOn memory that it takes more on the host of that id, its guest's RAM and what runs it
 * @param host name of the one host it may run on, empty for any
 * @param hypervisor what must be there to run it, empty for any
 * @param group spread group (its deployment's name) whose VMs shall be spread evenly, empty for none
 * @param volumes names of the volumes it has; where one of them is, it has to run
 * @param liking by the ids of some hosts, how much emptier they count, as a share of their memory
 * @param shunned ids of hosts that still have another VM of its name
 * @param unfitOn why the CPU of the host of that id is none for it
 */
public record Demand(
        String vm,
        ToIntFunction<String> mibOn,
        String host,
        String hypervisor,
        String group,
        Set<String> volumes,
        Rules rules,
        Map<String, Double> liking,
        Set<String> shunned,
        Function<String, Optional<String>> unfitOn) {
    /** For the host of the VM that it is to be with: more than any other can be emptier. */
    static final double BESIDE = 2;

    public Demand {
        volumes = Set.copyOf(volumes);
    }

    /** One that any CPU will do for. */
    public Demand(
            String vm,
            ToIntFunction<String> mibOn,
            String host,
            String hypervisor,
            String group,
            Set<String> volumes,
            Rules rules,
            Map<String, Double> liking,
            Set<String> shunned) {
        this(vm, mibOn, host, hypervisor, group, volumes, rules, liking, shunned, any -> Optional.empty());
    }

    /** One without rules. */
    public Demand(
            String vm, ToIntFunction<String> mibOn, String host, String hypervisor, String group, Set<String> volumes) {
        this(vm, mibOn, host, hypervisor, group, volumes, Rules.NONE, Map.of(), Set.of());
    }

    /** That of a VM which may go to any host, and takes its volumes along. */
    public static Demand of(Picture picture, VmEntry vm, String hypervisor) {
        String name = vm.spec().name();
        Placement other = vm.ruled().with() == null
                ? null
                : picture.placements().get(vm.ruled().with());
        return new Demand(
                name,
                host -> picture.costMib(vm, host),
                "",
                hypervisor,
                vm.group(),
                Set.of(),
                vm.ruled(),
                other == null ? Map.of() : Map.of(other.host(), BESIDE),
                picture.all(Kind.LEFT_BEHIND).keySet().stream()
                        .filter(key -> key.endsWith("/" + name))
                        .map(key -> key.substring(0, key.indexOf('/')))
                        .collect(Collectors.toSet()),
                host -> picture.unfit(vm, host));
    }

    /** The same that has to be on that host, if one is named, and where these volumes are. */
    public Demand bound(String hostName, Set<String> itsVolumes) {
        return new Demand(vm, mibOn, hostName, hypervisor, group, itsVolumes, rules, liking, shunned, unfitOn);
    }

    /** The same that likes these hosts too. */
    public Demand liking(Map<String, Double> more) {
        Map<String, Double> all = new HashMap<>(more);
        liking.forEach((id, share) -> all.merge(id, share, Math::max));
        return new Demand(vm, mibOn, host, hypervisor, group, volumes, rules, all, shunned, unfitOn);
    }

    /** The order in which VMs that leave a host get room: by priority, then the largest, since small ones fit into what is left. */
    static Comparator<Demand> inTurn(String host) {
        return Comparator.<Demand>comparingInt(demand -> -demand.rules().priority())
                .thenComparingInt(demand -> -demand.mibOn().applyAsInt(host));
    }
}
