package dev.stardust.scheduler.rollout;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.scheduler.deploy.ApplicationPlan;
import dev.stardust.scheduler.deploy.VolumePlan;
import dev.stardust.scheduler.placement.CpuNeed;
import dev.stardust.scheduler.placement.Decision;
import dev.stardust.scheduler.placement.HostView;
import dev.stardust.scheduler.placement.ImageHosts;
import dev.stardust.scheduler.placement.Overcommit;
import dev.stardust.scheduler.placement.PlacementRequest;
import dev.stardust.scheduler.placement.Placer;
import dev.stardust.scheduler.request.VmChange;
import dev.stardust.scheduler.rollout.DeploymentPlan.Step;
import dev.stardust.vm.spec.RunPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Placement;
import dev.stardust.vm.state.VmEntry;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeMap;

/** Chooses the hosts of a deploy's new VMs, and checks that its changed VMs still fit on theirs. Has no side effects. */
record DeploymentPlacer(ClusterState clusterState, VolumePlan volumes) {
    /** A refusal has a reason for each VM and host, and must fit in a message. */
    private static final int MAX_REFUSAL_LENGTH = 20_000;

    /**
     * Places the VMs. Restarted VMs stay on their hosts and reserve extra memory first; new VMs get the remaining
     * capacity.
     */
    List<Step> place(List<Step> unplaced) {
        List<PlacementRequest> demands = new ArrayList<>();
        ImageHosts holders = new ImageHosts(clusterState);
        for (VmChange.Kind kind : List.of(VmChange.Kind.RESTART, VmChange.Kind.NEW)) {
            unplaced.stream()
                    .filter(step -> step.change().kind() == kind)
                    .sorted(Comparator.comparing(step -> VolumePlan.followsOthers(step.entry())))
                    .forEach(step -> demands.add(demand(step, holders)));
        }
        Map<String, String> hosts = hostsOf(demands);
        return unplaced.stream()
                .map(step -> step.before() == null ? placed(step, hosts.get(step.vm())) : step)
                .toList();
    }

    /** Returns the host of each VM. Fails with the reasons for the first VMs that have none. */
    private Map<String, String> hostsOf(List<PlacementRequest> demands) {
        Placer placer = new Placer(HostView.of(clusterState));
        Map<String, String> hosts = new TreeMap<>();
        StringJoiner refusals = new StringJoiner("\n");
        for (PlacementRequest demand : demands) {
            Decision decision = placer.place(demand);
            if (decision instanceof Decision.Placed placed) {
                hosts.put(demand.vm(), placed.hostId());
            } else if (refusals.add(((Decision.Refused) decision).message()).length() > MAX_REFUSAL_LENGTH) {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        refusals.toString().substring(0, MAX_REFUSAL_LENGTH) + "...\nfurther reasons are not shown");
            }
        }
        if (refusals.length() > 0) {
            throw new ClusterException(
                    ErrorCode.REFUSED, refusals + ApplicationPlan.memoryHint(volumes.vms(), refusals.toString()));
        }
        return hosts;
    }

    private static Step placed(Step step, String host) {
        return new Step(
                VmChange.of(step.vm(), host, VmChange.Kind.NEW),
                step.entry(),
                null,
                new Placement(host, DeploymentPlan.FIRST_EPOCH));
    }

    private PlacementRequest demand(Step step, ImageHosts holders) {
        VmEntry vm = step.entry();
        if (step.before() == null) {
            PlacementRequest anywhere =
                    PlacementRequest.of(clusterState, vm, vm.spec().needs()).starting(clusterState, vm.spec());
            return volumes.bound(vm, anywhere).liking(holders.of(vm));
        }
        // A running guest may refuse to release memory or CPUs, so no other VM can count on them yet.
        int least = step.change().live() ? 0 : Integer.MIN_VALUE;
        return new PlacementRequest(
                step.vm(),
                host -> Math.max(
                        least,
                        Overcommit.appliesTo(clusterState, host)
                                ? Overcommit.growthMib(clusterState, step.before(), vm, host)
                                : clusterState.costMib(vm, host) - clusterState.reservedMib(step.before(), host)),
                clusterState.hostName(step.place().host()),
                vm.spec().needs(),
                vm.group().equals(step.before().group()) ? "" : vm.group(),
                VolumePlan.namesOf(vm),
                RunPolicy.NONE,
                Map.of(),
                Set.of(),
                host -> clusterState.unfit(vm, host),
                new CpuNeed(Math.max(least, vm.mostCpus() - clusterState.reservedCpus(step.before())), 0));
    }
}
