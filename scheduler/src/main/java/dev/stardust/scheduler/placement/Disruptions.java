package dev.stardust.scheduler.placement;

import dev.stardust.vm.host.VmState;
import dev.stardust.vm.host.VmView;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.DeploymentEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.Placement;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Decides whether a move may restart VMs now, given the {@code maxUnavailable} of their deployments. Has no side effects.
 *
 * @param views the status of the VMs on {@link #hostsToAsk}; a VM without one counts as unavailable
 */
public record Disruptions(ClusterState clusterState, Map<String, VmView> views) {
    /** Returns the live hosts that have VMs of the limited deployments on a host. */
    public static Set<String> hostsToAsk(ClusterState clusterState, String host) {
        return clusterState.index().vmsOn(host).stream()
                .map(vm -> clusterState.vms().get(vm).deployment())
                .distinct()
                .filter(deployment -> limitOf(clusterState, deployment).isPresent())
                .flatMap(deployment -> clusterState.index().vmsOf(deployment).stream())
                .flatMap(vm -> clusterState.find(Kind.PLACEMENTS, vm).stream())
                .map(Placement::host)
                .filter(clusterState.living()::contains)
                .collect(Collectors.toSet());
    }

    private static Optional<Integer> limitOf(ClusterState clusterState, String deployment) {
        return DeploymentEntry.of(clusterState, deployment).map(DeploymentEntry::maxUnavailable);
    }

    /**
     * Returns why these VMs must not be restarted yet. VMs that can only move together may exceed the limit while all others
     * are available.
     *
     * @param planned the VMs whose restart has been decided already
     */
    public Optional<String> obstacle(Set<String> restarts, Set<String> planned) {
        Map<String, List<String>> byDeployment = restarts.stream()
                .filter(vm -> !isUnavailable(vm))
                .collect(Collectors.groupingBy(
                        vm -> clusterState.vms().get(vm).deployment(), TreeMap::new, Collectors.toList()));
        for (Map.Entry<String, List<String>> own : byDeployment.entrySet()) {
            int limit = limitOf(clusterState, own.getKey()).orElse(Integer.MAX_VALUE);
            List<String> others = limit == Integer.MAX_VALUE
                    ? List.of()
                    : clusterState.index().vmsOf(own.getKey()).stream()
                            .filter(vm -> planned.contains(vm) || isUnavailable(vm))
                            .toList();
            if (!others.isEmpty() && others.size() + own.getValue().size() > limit) {
                return Optional.of("it waits until " + others.get(0) + " is available, because deployment "
                        + own.getKey() + " has maxUnavailable: " + limit);
            }
        }
        return Optional.empty();
    }

    /** A VM that a user has stopped, or whose command has finished, is not missed. */
    private boolean isUnavailable(String vm) {
        VmView view = views.get(vm);
        if (view == null || view.in(VmState.STARTING, VmState.STOPPING, VmState.INCOMING)) {
            return true;
        }
        if (MovePlan.isStopped(view)) {
            return view.toRun();
        }
        return clusterState.isRelocating(vm)
                || (view.in(VmState.RUNNING)
                        && !Set.of("", "healthy").contains(view.guest().health()));
    }
}
