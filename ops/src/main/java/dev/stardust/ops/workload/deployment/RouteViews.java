package dev.stardust.ops.workload.deployment;

import dev.stardust.ops.resource.Deployments.Route;
import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.state.CloneEntry;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.VmEntry;
import java.util.Comparator;
import java.util.List;

/** Lists the URLs of a deployment's services, without a clone's key. A disabled ingress has none. */
final class RouteViews {
    private RouteViews() {}

    /** Returns the URLs of the VMs of the wanted revision. */
    static List<Route> ofDeployment(ClusterState state, String deployment) {
        Services services = Services.of(state, deployment);
        return ofEntries(
                state,
                deployment,
                services.prefix(),
                services.byName().values().stream()
                        .flatMap(service -> service.vms().stream())
                        .flatMap(vm -> state.find(Kind.VMS, vm).stream())
                        .filter(vm -> vm.deployment().equals(deployment))
                        .toList());
    }

    /** @param prefix the start of the VMs' names, which their services omit */
    static List<Route> ofEntries(ClusterState state, String deployment, String prefix, List<VmEntry> vms) {
        if (IngressEntry.of(state).isEmpty()) {
            return List.of();
        }
        Boolean needsKey = CloneEntry.settingsOf(state, deployment)
                .map(CloneSettings::previews)
                .map(previews -> previews.keyDigest() == null ? null : true)
                .orElse(null);
        return vms.stream()
                .flatMap(vm -> vm.ruled().http().stream().flatMap(route -> route.addresses()
                        .map(address ->
                                new Route(serviceOf(vm, prefix), "https://" + address, route.port(), needsKey, null))))
                .distinct()
                .sorted(Comparator.comparing(Route::service))
                .toList();
    }

    private static String serviceOf(VmEntry vm, String prefix) {
        String group = vm.replicaGroupOrGuess();
        return group.startsWith(prefix) ? group.substring(prefix.length()) : group;
    }
}
