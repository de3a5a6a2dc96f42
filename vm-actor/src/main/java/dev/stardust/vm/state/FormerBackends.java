package dev.stardust.vm.state;

import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.state.RouteEntry.Backend;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/** Leaves the requests of a route with the service that had them, until a VM of the route's new service is in service. */
final class FormerBackends {
    private final Serving before;
    private final Serving after;

    /** The VMs of a deployment that are in service. Those that are about to restart count only in {@code restarting}. */
    private static final class Serving {
        final Map<String, Backend> byAddress = new HashMap<>();
        final Set<String> groups = new HashSet<>();
        final Set<String> restarting = new HashSet<>();

        Serving(ClusterState state, String deployment) {
            for (String name : state.index().vmsOf(deployment)) {
                VmEntry vm = state.vms().get(name);
                if (state.find(Kind.SERVING, name).isEmpty()) {
                    continue;
                }
                String group = vm.replicaGroupOrGuess();
                if (vm.awaitsHost()) {
                    restarting.add(group);
                    continue;
                }
                groups.add(group);
                for (HttpRoute route : vm.ruled().http()) {
                    route.addresses().forEach(address -> byAddress.put(address, new Backend(group, route.port())));
                }
            }
        }

        /** A new version of a service may not expect the requests that its file no longer routes to it. */
        boolean keepsRunning(Backend backend) {
            return groups.contains(backend.group()) && !restarting.contains(backend.group());
        }
    }

    /** Compares the states before and after a transaction. */
    FormerBackends(ClusterState before, ClusterState after, String deployment) {
        this.after = new Serving(after, deployment);
        this.before = before == after ? this.after : new Serving(before, deployment);
    }

    /** Returns {@link RouteEntry#formerBackends} for a name that had the entry {@code had}, and now has these paths. */
    Map<String, Backend> of(String host, RouteEntry had, Set<String> paths) {
        Map<String, Backend> former = new HashMap<>();
        for (String path : paths) {
            if (!after.byAddress.containsKey(host + path)) {
                had.ports().keySet().stream()
                        .filter(prefix -> prefix.equals("/") || (path + "/").startsWith(prefix + "/"))
                        .max(Comparator.comparingInt(String::length))
                        .flatMap(prefix -> Optional.ofNullable(before.byAddress.get(host + prefix))
                                .or(() ->
                                        Optional.ofNullable(had.formerBackends().get(prefix))))
                        .filter(after::keepsRunning)
                        .ifPresent(backend -> former.put(path, backend));
            }
        }
        return former;
    }

    /** Gives the members the routes that they still serve for another service. */
    static void addTo(ClusterState state, List<NetworkMember> members) {
        Map<List<String>, List<HttpRoute>> byGroup = new HashMap<>();
        Map<String, Serving> byDeployment = new HashMap<>();
        state.all(Kind.ROUTES).forEach((host, entry) -> entry.formerBackends().forEach((path, backend) -> {
            // The routers switch as soon as the new service is in service, and the leader deletes the backend later.
            if (!byDeployment
                    .computeIfAbsent(entry.deployment(), deployment -> new Serving(state, deployment))
                    .byAddress
                    .containsKey(host + path)) {
                byGroup.computeIfAbsent(List.of(entry.deployment(), backend.group()), none -> new ArrayList<>())
                        .add(new HttpRoute(List.of(host), path, backend.port()));
            }
        }));
        if (!byGroup.isEmpty()) {
            members.replaceAll(member -> {
                String group = state.vms().get(member.vm()).replicaGroupOrGuess();
                return member.alsoServing(byGroup.getOrDefault(List.of(member.deployment(), group), List.of()));
            });
        }
    }
}
