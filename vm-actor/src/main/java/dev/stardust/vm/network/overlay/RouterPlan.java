package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.vm.network.overlay.dns.Zone;
import dev.stardust.vm.network.overlay.proxy.ProxyPlan;
import dev.stardust.vm.spec.network.HttpRoute;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import dev.stardust.vm.state.ClusterSubnet;
import dev.stardust.vm.state.NetworkMember;
import dev.stardust.vm.state.RouterEntry;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * What a host's router should look like. Its methods are pure functions.
 *
 * @param self this host's id
 * @param routers the entries of all hosts, including this one, by host id
 * @param attached the addresses of the VMs that have a port on this router
 * @param held the addresses of the sleeping VMs, whose packets wait
 * @param handedTo the target host of each address whose migration the cluster state does not show yet
 * @param nodes the IPv4 addresses and ports of all nodes, including those without a router
 * @param proxy null while the ingress is disabled
 * @param removedRoutes see {@link RemovedRoutes}
 */
record RouterPlan(
        ClusterSubnet subnet,
        String self,
        Map<String, RouterEntry> routers,
        List<NetworkMember> members,
        Set<Integer> attached,
        Set<Integer> held,
        Map<Integer, String> handedTo,
        Set<HostAddress> nodes,
        ProxyPlan proxy,
        Map<ProxyPlan.Route, List<Backend>> removedRoutes) {
    /** Marks the routes of a plan, so that a restarted node can list them. */
    static final int PROTOCOL = 83;

    /** The routing table for packets from the tunnel. It has the VMs that are migrating to this host. */
    static final int ARRIVALS = 100;

    /** A node's ports end with that of its tunnel. */
    static final int NODE_PORTS = 5;

    /** A published port, and a VM that publishes it. */
    record Backend(NetworkMember vm, PublishedPort port) {}

    RouterPlan withRemovedRoutes(Map<ProxyPlan.Route, List<Backend>> routes) {
        return new RouterPlan(subnet, self, routers, members, attached, held, handedTo, nodes, proxy, routes);
    }

    RouterEntry own() {
        return routers.get(self);
    }

    int ownAddress() {
        return subnet.router(own().slot());
    }

    int uplinkAddress() {
        return subnet.uplink(own().slot());
    }

    boolean isEncrypted() {
        return own().publicKey() != null;
    }

    /** Returns the other hosts that the tunnel reaches. An encrypting host never exchanges packets with a plain one. */
    Map<String, RouterEntry> peers() {
        Map<String, RouterEntry> peers = new TreeMap<>(routers);
        peers.remove(self);
        peers.values()
                .removeIf(peer ->
                        own().lacksTunnel() || peer.lacksTunnel() || (peer.publicKey() != null) != isEncrypted());
        return peers;
    }

    /** Returns the size of the largest packet between hosts, including the tunnel's headers. */
    int pathMtu() {
        return peers().values().stream().mapToInt(RouterEntry::mtu).reduce(own().mtu(), Math::min);
    }

    /** Returns the members that have a port on this router. */
    List<NetworkMember> local() {
        return members.stream().filter(vm -> attached.contains(vm.address())).toList();
    }

    /** Returns the ports that this host should publish, by {@link PublishedPort#key}. */
    Map<String, List<Backend>> published() {
        Map<String, List<Backend>> ports = new TreeMap<>();
        for (NetworkMember vm : members) {
            for (PublishedPort port : vm.settings().ports()) {
                if (!port.hostMode() || (vm.host().equals(self) && attached.contains(vm.address()))) {
                    ports.computeIfAbsent(port.key(), key -> new ArrayList<>()).add(new Backend(vm, port));
                }
            }
        }
        // A replica that missed an update keeps its old mapping, whose address must not expose the serving replicas.
        ports.replaceAll((key, backends) -> {
            List<Backend> serving = serving(backends);
            return serving.isEmpty() ? backends : serving;
        });
        return ports;
    }

    /** Returns the VMs of each route of the ingress that has any, as if they published the route's internal port. */
    Map<ProxyPlan.Route, List<Backend>> routed() {
        if (proxy == null) {
            return Map.of();
        }
        Map<List<String>, ProxyPlan.Route> routes = new HashMap<>();
        proxy.routes().forEach(route -> routes.put(List.of(route.deployment(), route.host(), route.path()), route));
        Map<ProxyPlan.Route, List<Backend>> backends = new LinkedHashMap<>(removedRoutes);
        for (NetworkMember vm : members) {
            for (HttpRoute http : vm.settings().http()) {
                for (String host : http.hosts()) {
                    ProxyPlan.Route route = routes.get(List.of(vm.deployment(), host, http.path()));
                    if (route != null) {
                        PublishedPort port = new PublishedPort(new PortForward(route.port(), http.port()), false);
                        backends.computeIfAbsent(route, key -> new ArrayList<>())
                                .add(new Backend(vm, port));
                    }
                }
            }
        }
        return backends;
    }

    /** Returns the host's ports that lead to the proxy. */
    List<Integer> proxyPorts() {
        return proxy == null ? List.of() : ProxyPlan.PORTS;
    }

    /** Returns those backends of a port that get new connections. */
    static List<Backend> serving(List<Backend> backends) {
        NetworkMember.Service best = NetworkMember.best(
                        backends.stream().map(Backend::vm).toList())
                .get(0)
                .service();
        return backends.stream()
                .filter(backend ->
                        best != NetworkMember.Service.OUT && backend.vm().service() == best)
                .toList();
    }

    /**
     * Returns the commands of {@code ip} that add the routes and neighbours, each by the command that removes it.
     *
     * <p>A port is reached through a made-up neighbour that has the guest's MAC address. While that entry is missing, the
     * kernel queues the packets, and it delivers them when the entry returns.
     */
    Map<String, String> routes() {
        Map<String, String> routes = new LinkedHashMap<>();
        Map<String, String> viaTunnel = new TreeMap<>();
        peers().forEach((host, peer) -> {
            int router = subnet.router(peer.slot());
            viaTunnel.put(host, "via " + text(router) + " dev " + RouterNames.TUNNEL + " onlink");
            neighbour(routes, router, RouterNames.TUNNEL, router);
            route(routes, router, "main", "dev " + RouterNames.TUNNEL);
        });
        for (NetworkMember vm : members) {
            int address = vm.address();
            String host = handedTo.getOrDefault(address, vm.host());
            if (attached.contains(address)) {
                String port = RouterNames.port(address);
                String viaPort = "via " + text(subnet.whole().address()) + " dev " + port + " onlink";
                if (!held.contains(address)) {
                    neighbour(routes, subnet.whole().address(), port, vm.guestAddress());
                }
                if (host.equals(self)) {
                    route(routes, address, "main", viaPort);
                } else if (!handedTo.containsKey(address)) {
                    // The source sends the guest's packets here from just before it pauses the guest.
                    route(routes, address, Integer.toString(ARRIVALS), viaPort);
                }
            }
            if (viaTunnel.containsKey(host)) {
                route(routes, address, "main", viaTunnel.get(host));
            }
        }
        // The router answers a guest's ARP request only for an address that it has a route to.
        local().stream()
                .flatMap(vm -> vm.swap().seen().values().stream())
                .filter(seen -> !routes.containsKey(routeRemoval(text(seen), "main")))
                .forEach(seen -> route(routes, seen, "main", "dev " + RouterNames.UPLINK));
        return routes;
    }

    static String routeRemoval(String address, String table) {
        return "route del " + address + " table " + table;
    }

    private static void route(Map<String, String> routes, int address, String table, String path) {
        routes.put(
                routeRemoval(text(address), table),
                "route replace " + text(address) + " table " + table + " proto " + PROTOCOL + " " + path);
    }

    private static void neighbour(Map<String, String> routes, int address, String device, int owner) {
        String entry = text(address) + " dev " + device;
        routes.put(
                "neigh del " + entry,
                "neigh replace " + entry + " lladdr " + RouterNames.mac(owner) + " nud permanent");
    }

    Zone zone() {
        return new Zone(members.stream()
                .map(vm -> new Zone.Entry(vm, attached.contains(vm.address())))
                .toList());
    }

    /** Returns the reservations of the DHCP server. */
    String leases() {
        Map<Integer, String> names = new LinkedHashMap<>();
        // A clone's guest has the addresses of its original, and dnsmasq rejects a second line for them.
        local().forEach(vm -> names.merge(vm.guestAddress(), "," + vm.vm(), (one, other) -> ""));
        StringBuilder leases = new StringBuilder();
        names.forEach((address, name) -> leases.append(RouterNames.mac(address) + "," + text(address) + name + "\n"));
        return leases.toString();
    }
}
