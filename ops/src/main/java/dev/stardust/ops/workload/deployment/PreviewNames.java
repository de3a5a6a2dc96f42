package dev.stardust.ops.workload.deployment;

import dev.stardust.vm.spec.DeploymentSpec;
import dev.stardust.vm.spec.VmSpec;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/** Chooses a clone's host names. Each has one label below the previews domain, so that a wildcard certificate covers it. */
final class PreviewNames {
    private record Backend(String service, int port) {}

    private PreviewNames() {}

    /**
     * Returns the clone's name for each name in the file; empty without a previews domain. Names with the same routes, such as
     * {@code example.org} and {@code www.example.org}, share one.
     *
     * @param file parsed without the clone's options
     * @param had the result for the clone's previous file, whose names stay
     */
    static Map<String, String> of(ClusterState state, DeploymentSpec file, String clone, Map<String, String> had) {
        String domain = IngressEntry.of(state).map(IngressEntry::previews).orElse(null);
        Map<String, String> names = new HashMap<>();
        if (domain == null) {
            return names;
        }
        Predicate<String> isFree = name -> !names.containsValue(name)
                && state.find(Kind.ROUTES, name)
                        .filter(route -> !route.deployment().equals(clone))
                        .isEmpty();
        Map<NavigableMap<String, Backend>, List<String>> sites = sitesOf(file);
        sites.values().forEach(hosts -> hosts.stream()
                .map(host -> had.getOrDefault(host, ""))
                .filter(name -> name.substring(name.indexOf('.') + 1).equals(domain))
                .filter(isFree)
                .findFirst()
                .ifPresent(name -> hosts.forEach(host -> names.put(host, name))));
        sites.forEach((backends, hosts) -> {
            if (!names.containsKey(hosts.get(0))) {
                String service = backends.firstEntry().getValue().service();
                String name = IntStream.iterate(1, number -> number + 1)
                        .mapToObj(number -> label(service, number, clone) + "." + domain)
                        .filter(isFree)
                        .findFirst()
                        .orElseThrow();
                hosts.forEach(host -> names.put(host, name));
            }
        });
        return names;
    }

    /** Groups the host names by their backend for each path. */
    private static Map<NavigableMap<String, Backend>, List<String>> sitesOf(DeploymentSpec file) {
        Map<String, NavigableMap<String, Backend>> byHost = new LinkedHashMap<>();
        for (VmSpec vm : file.vms()) {
            for (HttpRoute route : vm.rules().http()) {
                Backend backend =
                        new Backend(vm.replicaGroup().substring(file.prefix().length()), route.port());
                route.hosts().forEach(host -> byHost.computeIfAbsent(host, none -> new TreeMap<>())
                        .put(route.path(), backend));
            }
        }
        Map<NavigableMap<String, Backend>, List<String>> sites = new LinkedHashMap<>();
        byHost.forEach((host, backends) ->
                sites.computeIfAbsent(backends, none -> new ArrayList<>()).add(host));
        return sites;
    }

    /** The names of services and deployments may start or end with a hyphen, but a label may not. */
    private static String label(String service, int number, String clone) {
        return (service + (number == 1 ? "" : "-" + number) + "-" + clone).replaceAll("^-|-$", "x");
    }
}
