package dev.stardust.vm.state;

import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Compare;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.vm.spec.network.HttpRoute;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The transactions that claim and release the ingress's host names and internal ports, as {@link WantedRoutes} asks. Each one
 * rewrites {@link #LAST_PORT} on the condition that it is unchanged, so no two of them decide on the same state.
 */
public final class RouteClaims {
    /** The setting with the port that was claimed last. The search continues after it, so ports are reused late. */
    private static final String LAST_PORT = "last-route-port";

    private static final int PORTS = RouteEntry.LAST_PORT - RouteEntry.FIRST_PORT + 1;

    /** The published ports on which the ingress listens. */
    private static final Set<String> INGRESS_PORTS = Set.of("80", "443");

    private final ClusterState state;
    private final List<Op> ops = new ArrayList<>();
    private Set<Integer> taken;
    private int last;

    private RouteClaims(ClusterState state) {
        this.state = state;
        last = state.find(Kind.SETTINGS, LAST_PORT).map(Integer::parseInt).orElse(RouteEntry.LAST_PORT);
    }

    /**
     * Checks that VMs may have their routes and their published ports.
     *
     * @param deployment empty for a single VM, which may be restored into its deployment
     * @param restores whether the VMs come from a snapshot or a backup. Their data must come back even without the ingress
     * @throws ClusterException CONFLICT if a name or a port is taken; REFUSED if the ingress cannot serve the routes
     */
    public static void require(ClusterState state, String deployment, List<VmEntry> vms, boolean restores) {
        Set<String> added = new HashSet<>();
        for (VmEntry vm : vms) {
            Stream.concat(NetworkClaims.clusterPorts(vm).stream(), NetworkClaims.natPorts(vm).stream())
                    .forEach(port -> requireNoIngressPort(state, vm, port));
            for (HttpRoute route : vm.ruled().http()) {
                route.hosts().stream()
                        // Another deployment may have taken the name of a surplus VM before the backup.
                        .filter(host -> !deployment.isEmpty()
                                || !WantedRoutes.isLeftover(
                                        state, vm.deployment(), vm.spec().name(), host + route.path()))
                        .forEach(host -> requireName(state, vm, host, restores));
                route.hosts().stream()
                        .filter(host -> state.find(Kind.ROUTES, host)
                                .filter(entry -> entry.ports().containsKey(route.path()))
                                .isEmpty())
                        .forEach(host -> added.add(host + route.path()));
            }
        }
        if (!added.isEmpty() && portsIn(state).size() + added.size() > PORTS) {
            throw new ClusterException(
                    ErrorCode.REFUSED,
                    "cannot add " + added.size() + " HTTP route(s): a cluster can have at most " + PORTS
                            + ". Remove some deployments or clones");
        }
    }

    /** Fails with REFUSED if a VM has a route while the ingress is disabled. */
    public static void requireIngress(ClusterState state, List<VmEntry> vms) {
        if (IngressEntry.of(state).isEmpty()) {
            vms.stream().flatMap(RouteClaims::hostsOf).findFirst().ifPresent(host -> {
                throw new ClusterException(
                        ErrorCode.REFUSED,
                        "cannot route " + host
                                + ": the ingress is disabled. An administrator enables it with 'stardust ingress enable --email ADDRESS --agree-terms', or with 'stardust ingress enable --internal' for a private CA");
            });
        }
    }

    /** Fails with CONFLICT if the ingress listens on a port that the VM would publish. */
    public static void requireNoIngressPort(ClusterState state, VmEntry vm, String port) {
        if (INGRESS_PORTS.contains(port) && IngressEntry.of(state).isPresent()) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    "cannot publish port " + port + " for VM " + vm.spec().name()
                            + ": the ingress uses it on every host. "
                            + (vm.deployment().isEmpty()
                                    ? "Choose another port"
                                    : "Replace the port with 'http: {hosts: [NAME]}', or map it to another port with '--port "
                                            + port + "=PORT'"));
        }
    }

    private static void requireName(ClusterState state, VmEntry vm, String host, boolean restores) {
        String problem = "cannot route " + host + " to VM " + vm.spec().name() + ": ";
        if (vm.deployment().isEmpty()) {
            throw new ClusterException(
                    ErrorCode.USAGE, problem + "only a deployment can have a host name. Deploy the VM with a file");
        }
        String owner = state.find(Kind.ROUTES, host).map(RouteEntry::deployment).orElse(null);
        if (owner != null && !owner.equals(vm.deployment())) {
            throw new ClusterException(
                    ErrorCode.CONFLICT,
                    problem + "the name belongs to deployment " + owner
                            + ". Choose another name, or remove it from that deployment first");
        }
        if (owner == null && !restores && !CloneEntry.isConfined(state, vm.deployment())) {
            IngressEntry.of(state)
                    .map(IngressEntry::previews)
                    .filter(previews -> host.endsWith("." + previews))
                    .ifPresent(previews -> {
                        throw new ClusterException(
                                ErrorCode.CONFLICT,
                                problem + "the names below " + previews
                                        + " are reserved for clones. Choose another name");
                    });
        }
    }

    /** Fails with CONFLICT if a deployment other than a clone has a name below that domain, which may be null. */
    public static void requireReservable(ClusterState state, String previews) {
        state.all(Kind.ROUTES).forEach((host, route) -> {
            if (previews != null && route.preview() == null && host.endsWith("." + previews)) {
                throw new ClusterException(
                        ErrorCode.CONFLICT,
                        "cannot reserve " + previews + " for clones: deployment " + route.deployment()
                                + " has the name " + host + ". Choose another domain for --previews");
            }
        });
    }

    private static Stream<String> hostsOf(VmEntry vm) {
        return vm.ruled().http().stream()
                .flatMap(route -> route.hosts().stream())
                .distinct();
    }

    /**
     * Adds the routes to the transaction of a deploy or a restore, whose VMs have passed {@link #require} on the same state.
     *
     * @param earlier the operations of the transactions that precede this one
     */
    public static <T> Change<T> claiming(ClusterState state, List<VmEntry> vms, List<Op> earlier, Change<T> change) {
        List<Compare> when = new ArrayList<>(change.when());
        when.add(state.unchanged(Kind.INGRESS, IngressEntry.NAME));
        Change<T> guarded = new Change<>(when, change.then(), change.answer());
        String deployment = vms.isEmpty() ? "" : vms.get(0).deployment();
        if (vms.stream().allMatch(vm -> vm.ruled().http().isEmpty())
                && namesOf(state, deployment).isEmpty()) {
            return guarded;
        }
        RouteClaims claims = new RouteClaims(state);
        claims.update(state.with(earlier).with(change.then()), deployment, namesOf(state, deployment));
        return claims.addedTo(guarded);
    }

    /** Adds the changes of a deployment's routes to a transaction that rewrites or removes some of its VMs. */
    public static <T> Change<T> following(ClusterState state, String deployment, Change<T> change) {
        Set<String> names = namesOf(state, deployment);
        if (names.isEmpty()) {
            return change;
        }
        RouteClaims claims = new RouteClaims(state);
        claims.update(state.with(change.then()), deployment, names);
        return claims.ops.isEmpty() ? change : claims.addedTo(change);
    }

    /**
     * Returns the transaction for the first deployment whose routes are out of date, as after a surplus VM has stopped, or after
     * the cluster state was recovered.
     */
    public static Optional<Change<Void>> repair(ClusterState state) {
        Map<String, Set<String>> names = new TreeMap<>();
        state.all(Kind.ROUTES)
                .forEach((host, entry) -> names.computeIfAbsent(entry.deployment(), none -> new TreeSet<>())
                        .add(host));
        state.vms().values().stream()
                .filter(vm -> !vm.ruled().http().isEmpty() && !vm.deployment().isEmpty())
                .forEach(vm -> names.putIfAbsent(vm.deployment(), Set.of()));
        for (Map.Entry<String, Set<String>> each : names.entrySet()) {
            RouteClaims claims = new RouteClaims(state);
            claims.update(state, each.getKey(), each.getValue());
            if (!claims.ops.isEmpty()) {
                return Optional.of(claims.addedTo(
                        new Change<>(List.of(state.unchanged(Kind.ROLLOUTS, each.getKey())), List.of(), null)));
            }
        }
        return Optional.empty();
    }

    private static Set<String> namesOf(ClusterState state, String deployment) {
        return state.all(Kind.ROUTES).entrySet().stream()
                .filter(route -> route.getValue().deployment().equals(deployment))
                .map(Map.Entry::getKey)
                .collect(Collectors.toSet());
    }

    private static Set<Integer> portsIn(ClusterState state) {
        return state.all(Kind.ROUTES).values().stream()
                .map(entry -> entry.ports().values())
                .flatMap(Collection::stream)
                .collect(Collectors.toCollection(HashSet::new));
    }

    /** Never fails and never takes another deployment's name, because a rollback or a removal must go through. */
    private void update(ClusterState after, String deployment, Set<String> claimed) {
        WantedRoutes wanted = WantedRoutes.of(after, deployment, claimed);
        FormerBackends former = new FormerBackends(state, after, deployment);
        claimed.stream()
                .filter(host -> !wanted.paths().containsKey(host))
                .forEach(host -> ops.add(Kind.ROUTES.delete(host)));
        wanted.paths().forEach((host, paths) -> {
            RouteEntry had = state.all(Kind.ROUTES).get(host);
            if (had != null && !had.deployment().equals(deployment)) {
                return;
            }
            Map<String, Integer> ports = new HashMap<>();
            for (String path : paths) {
                Optional.ofNullable(had)
                        .map(entry -> entry.ports().get(path))
                        .or(this::freePort)
                        .ifPresent(port -> ports.put(path, port));
            }
            RouteEntry next = new RouteEntry(
                    deployment, ports, wanted.preview(), had == null ? Map.of() : former.of(host, had, ports.keySet()));
            if (!next.equals(had)) {
                ops.add(Kind.ROUTES.put(host, next));
            }
        });
    }

    private Optional<Integer> freePort() {
        if (taken == null) {
            taken = portsIn(state);
        }
        for (int left = PORTS; left > 0; left--) {
            last = last >= RouteEntry.LAST_PORT ? RouteEntry.FIRST_PORT : last + 1;
            if (taken.add(last)) {
                return Optional.of(last);
            }
        }
        return Optional.empty();
    }

    private <T> Change<T> addedTo(Change<T> change) {
        List<Compare> when = new ArrayList<>(change.when());
        when.add(state.unchanged(Kind.SETTINGS, LAST_PORT));
        List<Op> then = new ArrayList<>(change.then());
        then.addAll(ops);
        then.add(Kind.SETTINGS.put(LAST_PORT, Integer.toString(last)));
        return new Change<>(when, then, change.answer());
    }
}
