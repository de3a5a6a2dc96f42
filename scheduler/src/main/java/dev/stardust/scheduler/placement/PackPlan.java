package dev.stardust.scheduler.placement;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.TreeSet;
import java.util.stream.Collectors;

/** Chooses the migrations that empty lightly used hosts. No VM moves twice. */
final class PackPlan {
    /** Only a host with at most this fraction of its memory reserved is emptied. */
    static final double LIGHT = 0.5;

    /** VMs move only towards the end of this order, so that packing terminates. */
    private static final Comparator<HostView> EMPTIEST_FIRST =
            Comparator.comparingDouble(HostView::load).thenComparing(HostView::id);

    private final Map<String, HostView> hosts;
    private final Map<String, List<RebalancePlan.Candidate>> byHost;
    private ZoneCounts zones;

    /** @param hosts the open hosts, by id */
    PackPlan(Map<String, HostView> hosts, ZoneCounts zones, List<RebalancePlan.Candidate> candidates) {
        this.zones = zones;
        this.hosts = new HashMap<>(hosts);
        byHost = candidates.stream().collect(Collectors.groupingBy(RebalancePlan.Candidate::host));
    }

    /** Returns the moves of all VMs of the emptiest host that can be emptied completely; none if there is no such host. */
    List<RebalancePlan.Step> emptyNextHost() {
        List<HostView> used = hosts.values().stream()
                .filter(host -> host.vms() > 0)
                .sorted(EMPTIEST_FIRST)
                .toList();
        for (int i = 0; i < used.size() && used.get(i).load() <= LIGHT; i++) {
            HostView source = used.get(i);
            List<RebalancePlan.Candidate> vms = byHost.getOrDefault(source.id(), List.of());
            List<RebalancePlan.Step> steps =
                    vms.stream().mapToInt(RebalancePlan.Candidate::size).sum() == source.vms()
                            ? empty(source, vms, used.subList(i + 1, used.size()))
                            : List.of();
            if (!steps.isEmpty()) {
                return steps;
            }
        }
        return List.of();
    }

    /** Returns no moves if one of the VMs has no target. */
    private List<RebalancePlan.Step> empty(HostView source, List<RebalancePlan.Candidate> vms, List<HostView> fuller) {
        NavigableSet<HostView> targets = new TreeSet<>(EMPTIEST_FIRST.reversed());
        targets.addAll(fuller);
        List<RebalancePlan.Step> steps = new ArrayList<>();
        HostView left = source;
        ZoneCounts after = zones;
        for (RebalancePlan.Candidate vm : vms.stream()
                .sorted(Comparator.comparing(
                        RebalancePlan.Candidate::demand, PlacementRequest.placementOrder(source.id())))
                .toList()) {
            HostView from = left;
            ZoneCounts before = after;
            Optional<HostView> target = targets.stream()
                    .filter(to -> RebalancePlan.mayMoveForLoad(vm, from, to, before, false))
                    .findFirst();
            if (target.isEmpty()) {
                return List.of();
            }
            HostView to = target.get();
            String figures = RebalancePlan.figures("reserved memory", HostView::load, vm, from, to);
            steps.add(new RebalancePlan.Step(
                    vm.demand().vm(),
                    from.id(),
                    to.id(),
                    vm.bytesTo(to),
                    from.name() + " is being emptied: " + figures));
            left = from.without(vm.demand());
            after = before.moved(vm.demand().group(), from, to);
            targets.remove(to);
            targets.add(to.with(vm.demand()));
        }
        zones = after;
        hosts.remove(source.id());
        targets.forEach(host -> hosts.put(host.id(), host));
        return steps;
    }
}
