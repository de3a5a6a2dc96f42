package dev.stardust.vm.network.overlay;

import dev.stardust.vm.network.overlay.RouterPlan.Backend;
import dev.stardust.vm.network.overlay.proxy.ProxyPlan.Route;
import dev.stardust.vm.state.NetworkMember;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Keeps the rules of a removed route for a while. The proxy's maps change after the router's rules, and a request may have been
 * looked up just before. Without the rules, such a request would fail, although a shorter prefix serves its path now. Not
 * thread-safe.
 */
final class RemovedRoutes {
    static final Duration GRACE = Duration.ofSeconds(10);

    private record Removed(List<Backend> backends, long sinceNs) {}

    private final Map<Route, Removed> removed = new HashMap<>();
    private Map<Route, List<Backend>> previous = Map.of();

    /** Returns the plan with the routes that earlier plans have had recently. */
    RouterPlan addedTo(RouterPlan plan, long nowNs) {
        Set<Integer> ports = Stream.ofNullable(plan.proxy())
                .flatMap(proxy -> proxy.routes().stream())
                .map(Route::port)
                .collect(Collectors.toSet());
        previous.forEach((route, backends) -> removed.putIfAbsent(route, new Removed(backends, nowNs)));
        removed.entrySet()
                .removeIf(route -> ports.contains(route.getKey().port())
                        || nowNs - route.getValue().sinceNs() > GRACE.toNanos());
        previous = plan.routed();
        if (removed.isEmpty()) {
            return plan;
        }
        // A VM may have stopped or moved since, and its name may belong to another deployment now.
        Map<String, NetworkMember> members =
                plan.members().stream().collect(Collectors.toMap(NetworkMember::vm, vm -> vm));
        Map<Route, List<Backend>> kept = new HashMap<>();
        removed.forEach((route, last) -> kept.put(
                route,
                last.backends().stream()
                        .flatMap(backend -> Stream.ofNullable(
                                        members.get(backend.vm().vm()))
                                .filter(vm -> vm.deployment().equals(route.deployment()))
                                .map(vm -> new Backend(vm, backend.port())))
                        .toList()));
        kept.values().removeIf(List::isEmpty);
        return plan.withRemovedRoutes(kept);
    }
}
