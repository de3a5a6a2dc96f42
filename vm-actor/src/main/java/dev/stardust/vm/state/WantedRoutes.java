package dev.stardust.vm.state;

import dev.stardust.vm.spec.CloneSettings;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.network.HttpRoute;
import java.util.Collections;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.WeakHashMap;
import java.util.stream.Collectors;

/**
 * The host names and path prefixes that a deployment should have. Its VMs' entries decide, so the routes follow each step of
 * an update or a rollback.
 *
 * @param paths the prefixes of each name. A name without any is only reserved for an unfinished deploy
 * @param preview null unless the deployment is a clone
 */
record WantedRoutes(Map<String, Set<String>> paths, RouteEntry.Preview preview) {
    /** The leader compares the routes every second, and a file may have thousands of VMs. */
    private static final Map<Revision, Optional<InFile>> PARSED = Collections.synchronizedMap(new WeakHashMap<>());

    /** @param addresses includes those of the entries that are scaled to 0 */
    private record InFile(Set<String> vms, Set<String> addresses) {
        static Optional<InFile> of(Revision file) {
            return file.parsed()
                    .map(scaled -> new InFile(
                            scaled.vms().stream().map(VmSpec::name).collect(Collectors.toSet()),
                            (file.counts().containsValue(0)
                                            ? file.unscaled().parsed().orElse(scaled)
                                            : scaled)
                                    .vms().stream()
                                            .flatMap(vm -> vm.rules().http().stream())
                                            .flatMap(HttpRoute::addresses)
                                            .collect(Collectors.toSet())));
        }
    }

    /** @param claimed the names that the deployment has now */
    static WantedRoutes of(ClusterState state, String deployment, Set<String> claimed) {
        Map<String, Set<String>> paths = new TreeMap<>();
        RouteEntry.Preview preview = null;
        if (CloneEntry.isConfined(state, deployment)) {
            preview = CloneEntry.settingsOf(state, deployment)
                    .map(CloneSettings::previews)
                    .map(own -> new RouteEntry.Preview(own.keyDigest(), own.names()))
                    .orElse(null);
            if (preview == null) {
                return new WantedRoutes(paths, null); // A route without the key would make the copy's data public.
            }
        }
        for (String vm : state.index().vmsOf(deployment)) {
            for (HttpRoute route : state.vms().get(vm).ruled().http()) {
                route.hosts().stream()
                        .filter(host -> !isLeftover(state, deployment, vm, host + route.path()))
                        .forEach(host -> paths.computeIfAbsent(host, none -> new TreeSet<>())
                                .add(route.path()));
            }
        }
        if (state.find(Kind.ROLLOUTS, deployment)
                .filter(RolloutEntry::unfinished)
                .isPresent()) {
            // The deploy has yet to write some entries, and may roll back to others.
            claimed.forEach(host -> paths.putIfAbsent(host, new TreeSet<>()));
            DeploymentStatus.stepKeys(state, deployment).stream()
                    .flatMap(step -> state.find(Kind.ROLLOUT_STEPS, step).stream())
                    .filter(step -> step.other() != null)
                    .forEach(step -> reserve(state, step, paths));
        }
        return new WantedRoutes(paths, preview);
    }

    /** An existing path stays if it moves to a VM that the deploy has yet to restart. */
    private static void reserve(ClusterState state, RolloutEntry.Step step, Map<String, Set<String>> paths) {
        for (HttpRoute route : step.other().ruled().http()) {
            for (String host : route.hosts()) {
                Set<String> ofHost = paths.computeIfAbsent(host, none -> new TreeSet<>());
                if (step.stage() == RolloutEntry.Stage.WAITING
                        && state.find(Kind.ROUTES, host)
                                .filter(had -> had.ports().containsKey(route.path()))
                                .isPresent()) {
                    ofHost.add(route.path());
                }
            }
        }
    }

    /** A VM that was scaled away or pruned keeps its entry, which must not keep a route that the file has dropped. */
    static boolean isLeftover(ClusterState state, String deployment, String vm, String address) {
        return state.find(Kind.SERVING, vm).isEmpty()
                && Optional.ofNullable(Revision.all(state, deployment).lastEntry())
                        .flatMap(last -> PARSED.computeIfAbsent(last.getValue(), InFile::of))
                        .filter(file ->
                                !file.vms().contains(vm) && !file.addresses().contains(address))
                        .isPresent();
    }
}
