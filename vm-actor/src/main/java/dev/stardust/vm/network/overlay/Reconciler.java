package dev.stardust.vm.network.overlay;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.cluster.stream.DatagramSize;
import dev.stardust.vm.network.NatRulesMonitor;
import dev.stardust.vm.network.overlay.proxy.IngressProxy;
import dev.stardust.vm.network.overlay.proxy.ProxyPlan;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.CertificateKeys;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.ClusterSubnet;
import dev.stardust.vm.state.IngressEntry;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.NetworkClaims;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.RouterEntry;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes the router follow the cluster state and this host's VMs, and keeps the host's entry in the cluster state current.
 * Confined by the lock of {@link ClusterNetwork}, apart from the fields that say otherwise. Methods block.
 */
final class Reconciler {
    private static final Logger LOG = LoggerFactory.getLogger(Reconciler.class);
    private static final long FIREWALL_INTERVAL_NS = TimeUnit.SECONDS.toNanos(30);

    /** The address of each VM that has a port. Thread-safe. */
    final Map<String, Integer> attached = new ConcurrentHashMap<>();

    /** The addresses whose packets wait. Thread-safe. */
    final Set<Integer> held = ConcurrentHashMap.newKeySet();

    final Map<Integer, String> handedTo = new HashMap<>();

    /** Why published ports cannot be opened here, by {@link PublishedPort#key}. */
    volatile Map<String, String> busyPorts = Map.of();

    /** What the host's firewall blocks, or empty. */
    volatile String firewallProblem = "";

    /** Why this host cannot carry traffic, or null. */
    volatile String problem;

    private final ClusterNetwork.Host host;
    private final StateCache stateCache;
    private final Runnable changed;
    private final Runnable rulesDeleted;
    private final Map<String, Optional<String>> resolvedHosts = new HashMap<>();
    private final PortReservations reservations = new PortReservations();
    private final RemovedRoutes removedRoutes = new RemovedRoutes();
    private final CertificateKeys keys;
    private volatile Router router;
    private volatile IngressProxy proxy;
    private NatRulesMonitor monitor;
    private CompletableFuture<?> publishing = CompletableFuture.completedFuture(null);
    private RouterPlan applied;
    private Set<String> living;
    private Long firewallCheckedNs;
    private String tunnelProblem;
    private String publicKey;
    private String address;
    private int mtu;

    /**
     * @param changed requests another {@link #reconcile}
     * @param rulesDeleted called when the node's table may have been deleted from the host
     */
    Reconciler(
            ClusterNetwork.Host host,
            StateCache stateCache,
            CertificateKeys keys,
            Runnable changed,
            Runnable rulesDeleted) {
        this.changed = changed;
        this.host = host;
        this.stateCache = stateCache;
        this.rulesDeleted = rulesDeleted;
        router = new Router(RouterNames.of(host.id()), host.cluster());
        this.keys = keys;
        proxy = newProxy();
    }

    private IngressProxy newProxy() {
        return new IngressProxy(router.names.proxyDirectory(), router.names.namespace(), keys, changed);
    }

    IngressProxy proxy() {
        return proxy;
    }

    Router router() {
        return router;
    }

    /** Returns the plan that the router follows; null if there is no router. */
    RouterPlan applied() {
        return applied;
    }

    /**
     * Applies the current state. A failure is recorded in {@link #problem}, so that the scheduler avoids this host.
     *
     * @param thorough whether to also retry what has failed, and to repair what other programs may have changed
     */
    void reconcile(boolean thorough) {
        if (!hasSlot()) {
            publishLater(); // The router's addresses follow from its slot. The commit causes the next call.
            return;
        }
        boolean hadProblem = problem != null;
        try {
            resolveAddress();
            ClusterState state = stateCache.now();
            if (thorough) {
                tunnelProblem = null;
            }
            try {
                publicKey = encrypts(state) ? router.tunnel.publicKey() : null;
            } catch (NetworkException e) {
                tunnelProblem = e.getMessage();
            }
            apply(state, thorough);
            problem = tunnelProblem;
        } catch (IOException | NetworkException e) {
            problem = e.getMessage();
            applied = null;
            router.forget();
        }
        reservations.resetStrayConnections();
        if (problem != null && !hadProblem) {
            LOG.warn("this host cannot join the cluster network: {}", problem);
        }
        RouterEntry stored = stateCache.now().all(Kind.ROUTERS).get(host.id());
        if (stored == null || !stored.equals(entry(stored.slot(), problem).withProxy(proxyReport()))) {
            publishLater();
        }
    }

    /** Whether the cluster state has an entry for this host. Thread-safe. */
    boolean hasSlot() {
        return stateCache.now().find(Kind.ROUTERS, host.id()).isPresent();
    }

    private void publishLater() {
        if (publishing.isDone()) {
            CompletableFuture<?> written = publish();
            publishing = written.exceptionally(failure -> {
                LOG.debug("cannot update this host's router entry, will retry: {}", Causes.text(failure));
                return null;
            });
            // The entry may have changed again during the write.
            var unused = written.thenAcceptBoth(publishing, (result, same) -> changed.run());
        }
    }

    /** Without a tunnel, the VMs on this host can still reach each other. */
    private void apply(ClusterState state, boolean thorough) throws IOException {
        RouterPlan plan = plan(state);
        if (!thorough && plan.equals(applied) && state.living().equals(living)) {
            return;
        }
        router.create(plan, !attached.isEmpty());
        try {
            if (thorough && router.tunnel.checkWireGuard()) {
                LOG.warn("the WireGuard device of the cluster network has disappeared, so it is created again");
            }
            router.applyTunnel(plan);
        } catch (NetworkException e) {
            tunnelProblem = e.getMessage();
            plan = plan(state);
        }
        reservePorts(plan);
        Uplink.enableForwarding();
        if (firewallCheckedNs == null || (thorough && System.nanoTime() - firewallCheckedNs > FIREWALL_INTERVAL_NS)) {
            firewallProblem = router.uplink.passFirewall();
            firewallCheckedNs = System.nanoTime();
        }
        router.apply(plan, reservations.held(), state.living());
        proxy.follow(plan.proxy());
        if (monitor == null) {
            monitor = new NatRulesMonitor(router.names.hostTable(), rulesDeleted);
        }
        applied = plan;
        living = state.living();
    }

    /** Installs the host's rules again if they are gone, for example after {@code nft flush ruleset}. */
    void restoreHostRules() {
        if (applied != null
                && !Links.attempt(() -> Links.HOST.run("nft", "list", "table", "ip", router.names.hostTable()))) {
            router.uplink.forget();
            firewallCheckedNs = null;
            reconcile(true);
        }
    }

    private boolean encrypts(ClusterState state) {
        return host.hasTls() && Tunnel.needsEncryption(state, this::resolved);
    }

    private Optional<String> resolved(String name) {
        return resolvedHosts.computeIfAbsent(name, Reconciler::ipv4);
    }

    private void resolveAddress() throws IOException {
        if (address == null) {
            InetAddress own = InetAddress.getByName(host.address());
            if (!(own instanceof Inet4Address)) {
                throw new IOException(
                        "its address " + host.address() + " is not IPv4. Bind the node to an IPv4 address");
            }
            mtu = DatagramSize.mtuAt(own, host.mtu());
            address = own.getHostAddress();
        }
    }

    private RouterEntry entry(int slot, String why) {
        return new RouterEntry(
                slot,
                address,
                host.port(),
                mtu,
                publicKey,
                why,
                List.copyOf(busyPorts.keySet()),
                tunnelProblem != null,
                null);
    }

    /** Returns null while the ingress is disabled, and until the proxy has started. */
    private RouterEntry.Proxy proxyReport() {
        if (IngressEntry.of(stateCache.now()).isEmpty()) {
            return null;
        }
        if (problem != null && applied == null) {
            return new RouterEntry.Proxy("it has no router: " + problem, null, null);
        }
        Map<String, String> busy = busyPorts;
        return ProxyPlan.PORTS.stream()
                .map(Object::toString)
                .filter(busy::containsKey)
                .findFirst()
                .map(port -> new RouterEntry.Proxy(
                        "cannot open port " + port + ": " + busy.get(port) + ". Stop the program that uses it",
                        null,
                        proxy.report().map(RouterEntry.Proxy::certificates).orElse(null)))
                .or(proxy::report)
                // The proxy of a restarted node is still as the entry describes it.
                .or(() -> stateCache.now().find(Kind.ROUTERS, host.id()).map(RouterEntry::proxy))
                .orElse(null);
    }

    /** Stores this host's entry. The first one has no address, and only claims a slot. */
    CompletableFuture<?> publish() {
        RouterEntry now = entry(0, problem).withProxy(proxyReport());
        boolean first = !hasSlot();
        int preferred = first ? router.existingSlot() : 0;
        return stateCache
                .change(
                        "joining the cluster network",
                        state -> NetworkClaims.router(
                                state,
                                host.id(),
                                preferred,
                                slot -> new RouterEntry(
                                        slot,
                                        first ? null : now.address(),
                                        now.port(),
                                        now.mtu(),
                                        now.publicKey(),
                                        now.problem(),
                                        now.busyPorts(),
                                        now.lacksTunnel(),
                                        now.proxy())))
                .thenCompose(written -> stateCache.current())
                .toCompletableFuture();
    }

    private Set<HostAddress> nodes(ClusterState state) {
        Set<HostAddress> nodes = new HashSet<>();
        state.hosts().values().forEach(entry -> resolved(entry.address().host())
                .ifPresent(resolved -> nodes.add(
                        HostAddress.ofPortBase(resolved, entry.address().httpPort()))));
        return nodes;
    }

    /** Guests have no IPv6, so they cannot reach a node without an IPv4 address. */
    private static Optional<String> ipv4(String name) {
        try {
            return Stream.of(InetAddress.getAllByName(name))
                    .filter(Inet4Address.class::isInstance)
                    .map(InetAddress::getHostAddress)
                    .findFirst();
        } catch (UnknownHostException e) {
            LOG.warn("cannot resolve the host {}, so guests are not kept from its node's ports", name);
            return Optional.empty();
        }
    }

    private RouterPlan plan(ClusterState state) {
        Map<String, RouterEntry> routers = new TreeMap<>(state.all(Kind.ROUTERS));
        RouterEntry stored = routers.get(host.id());
        if (stored == null) {
            throw new NetworkException("the cluster's subnet has just changed. Try again");
        }
        routers.keySet().retainAll(state.hosts().keySet());
        routers.keySet().removeAll(state.all(Kind.REMOVED).keySet());
        routers.values().removeIf(peer -> peer.address() == null);
        routers.replaceAll((id, peer) -> peer.withProxy(null)); // A new certificate must not touch the tunnel.
        routers.put(host.id(), entry(stored.slot(), tunnelProblem));
        List<NetworkMember> members = NetworkMember.all(state);
        Set<Integer> ports = new HashSet<>();
        Set<Integer> placedHere = new HashSet<>();
        for (NetworkMember member : members) {
            if (Objects.equals(attached.get(member.vm()), member.address())) {
                ports.add(member.address());
            }
            if (member.host().equals(host.id())) {
                placedHere.add(member.address());
            }
        }
        handedTo.keySet().removeIf(moved -> !ports.contains(moved) && !placedHere.contains(moved));
        RouterPlan plan = new RouterPlan(
                ClusterSubnet.of(state),
                host.id(),
                routers,
                members,
                ports,
                Set.copyOf(held),
                Map.copyOf(handedTo),
                nodes(state),
                ProxyPlan.of(state).orElse(null),
                Map.of());
        return removedRoutes.addedTo(plan, System.nanoTime());
    }

    private void reservePorts(RouterPlan plan) {
        Set<PortForward> wanted = plan.published().values().stream()
                .flatMap(List::stream)
                .map(backend -> PortReservations.listener(backend.port().port()))
                .collect(Collectors.toCollection(HashSet::new));
        plan.proxyPorts()
                .forEach(port -> wanted.add(
                        PortReservations.listener(new PortForward(port, port, PortForward.EVERYWHERE, null))));
        Map<String, String> busy = new TreeMap<>();
        reservations.hold(wanted).forEach((port, why) -> busy.put(PublishedPort.key(port), why));
        busyPorts = busy;
    }

    /** Releases what this process holds. The router keeps working. */
    void release() {
        proxy.close();
        reservations.hold(List.of());
        if (monitor != null) {
            monitor.close();
            monitor = null;
        }
    }

    void removeRouter() throws IOException {
        release();
        router.services.stopStarting();
        proxy = newProxy();
        Router.remove(router.names);
        router = new Router(router.names, host.cluster());
        attached.clear();
        held.clear();
        applied = null;
        firewallCheckedNs = null;
    }
}
