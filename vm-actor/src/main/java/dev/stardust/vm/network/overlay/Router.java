package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.vm.network.ConnectionLimits;
import dev.stardust.vm.network.NetworkNamespace;
import dev.stardust.vm.network.overlay.RouterPlan.Backend;
import dev.stardust.vm.network.overlay.proxy.IngressProxy;
import dev.stardust.vm.platform.FileTree;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.PortForward;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Applies plans to the kernel. It remembers the last plan and sends only the difference. After a restart or a failure it
 * starts from what the kernel has, without interrupting traffic. Not thread-safe; methods block.
 */
final class Router {
    private static final Logger LOG = LoggerFactory.getLogger(Router.class);
    private static final Set<String> NFT_KINDS = Set.of("chain", "set", "map", "counter");

    final RouterNames names;
    final Tunnel tunnel;
    final Uplink uplink;
    final RouterServices services;
    final VmPorts ports;

    private final NetworkNamespace namespace;
    private final String cluster;

    // The state that was applied; null if it is unknown.
    private String identity;
    private NftTable table;
    private Map<String, String> routes;
    private Map<Integer, Set<Integer>> udpBackends = Map.of();

    /** @param cluster identifies the cluster to other nodes on this machine */
    Router(RouterNames names, String cluster) {
        this.names = names;
        this.cluster = cluster;
        namespace = names.namespace();
        tunnel = new Tunnel(names);
        uplink = new Uplink(names);
        services = new RouterServices(names);
        ports = new VmPorts(names);
    }

    static boolean await(BooleanSupplier condition, int timeoutS) {
        return RetryPolicy.FAST.withinSeconds(timeoutS).await(condition::getAsBoolean);
    }

    /** Returns the slot that an existing router has, or 0. A recovered cluster state may have forgotten it. */
    int existingSlot() {
        String found = namespace.exists() ? Links.aliases(namespace).getOrDefault(RouterNames.UPLINK, "") : "";
        return found.isEmpty() ? 0 : Integer.parseInt(found.substring(found.indexOf(',') + 1));
    }

    /**
     * Creates the namespace and the uplink unless they fit the plan.
     *
     * @param inUse whether guests are connected, which a new namespace would cut off
     */
    void create(RouterPlan plan, boolean inUse) throws IOException {
        String wanted = plan.subnet() + "," + plan.own().slot();
        if (identity == null && namespace.exists()) {
            Links.attempt(() -> identity = Links.aliases(namespace).get(RouterNames.UPLINK));
            Links.attempt(() -> namespace.open(Router::configure)); // An older version may have created it.
        }
        if (wanted.equals(identity)) {
            return;
        }
        if (inUse) {
            throw new NetworkException(
                    "its router " + namespace.name() + " is damaged or has other addresses than the cluster state."
                            + " Stop the VMs of the cluster network on this host, and start them again");
        }
        removeNamespace(names);
        forget();
        Uplink.requireNoClash(plan.subnet(), cluster);
        Links.ip(Links.HOST, "netns add " + namespace.name());
        uplink.create(plan, cluster);
        namespace.open(Router::configure);
        String host = text(plan.uplinkAddress());
        Links.ip(
                namespace,
                "link set lo up",
                "address add " + text(plan.subnet().gateway()) + "/32 dev lo",
                "address add " + text(plan.ownAddress()) + " peer " + host + " dev " + RouterNames.UPLINK,
                "link set " + RouterNames.UPLINK + " up",
                "route add default via " + host,
                "route add unreachable " + plan.subnet(),
                "rule add iif " + RouterNames.TUNNEL + " lookup " + RouterPlan.ARRIVALS,
                "link set " + RouterNames.UPLINK + " alias " + wanted);
        identity = wanted;
    }

    /** During a migration packets take detours, and may return to the router that sent them. */
    private static Void configure() {
        Links.sysctl("ipv4/ip_forward", "1");
        for (String scope : List.of("all", "default")) {
            Links.sysctl("ipv6/conf/" + scope + "/disable_ipv6", "1");
            Links.sysctl("ipv4/conf/" + scope + "/accept_local", "1");
            for (String off : List.of("rp_filter", "send_redirects", "arp_ignore", "arp_filter")) {
                Links.sysctl("ipv4/conf/" + scope + "/" + off, "0");
            }
        }
        Links.sysctl("ipv4/conf/all/route_localnet", "1"); // For the name server's second address.
        Links.sysctl("ipv4/conf/default/proxy_arp", "1");
        Links.sysctl("netfilter/nf_conntrack_tcp_be_liberal", "1");
        return null;
    }

    /** Makes the next change start from the kernel's state. */
    void forget() {
        identity = null;
        table = null;
        routes = null;
        tunnel.forget();
        uplink.forget();
    }

    void applyTunnel(RouterPlan plan) {
        try {
            if (tunnel.apply(plan)) {
                routes = null;
            }
        } catch (NetworkException e) {
            routes = null;
            throw e;
        }
    }

    /** The routes come last, so that a migration pauses its guest right after they have changed. */
    void apply(RouterPlan plan, Collection<PortForward> published, Set<String> livingHosts) throws IOException {
        NftTable wanted = RouterRules.of(plan);
        Links.nft(namespace, wanted.changeFrom(table == null ? existingTable() : table));
        if (table == null) {
            ConnectionLimits.ofInterfaces(RouterNames.PORTS).install(namespace);
        }
        table = wanted;
        uplink.apply(plan, published, livingHosts);
        services.apply(plan);
        clearUdpFlows(plan);
        applyRoutes(plan.routes());
    }

    private NftTable existingTable() {
        List<NftTable.Key> keys = new ArrayList<>();
        for (JsonNode item : Links.json(namespace, "nft", "--json", "--terse", "list", "ruleset")
                .path("nftables")) {
            NFT_KINDS.stream()
                    .filter(kind ->
                            NftTable.TABLE.equals(item.path(kind).path("table").asText()))
                    .forEach(kind -> keys.add(
                            new NftTable.Key(kind, item.path(kind).path("name").asText())));
        }
        return NftTable.withUnknownContent(keys);
    }

    private void applyRoutes(Map<String, String> wanted) {
        Map<String, String> had = routes == null ? existingRoutes() : routes;
        Links.batch(
                namespace,
                "ip",
                wanted.entrySet().stream()
                        .filter(route -> !route.getValue().equals(had.get(route.getKey())))
                        .map(Map.Entry::getValue)
                        .toList());
        Links.remove(
                namespace,
                had.keySet().stream().filter(key -> !wanted.containsKey(key)).toList());
        routes = wanted;
    }

    private Map<String, String> existingRoutes() {
        Map<String, String> existing = new HashMap<>();
        String protocol = Integer.toString(RouterPlan.PROTOCOL);
        for (JsonNode route :
                Links.json(namespace, "ip", "-json", "-4", "route", "show", "table", "all", "proto", protocol)) {
            existing.put(
                    RouterPlan.routeRemoval(
                            route.path("dst").asText(), route.path("table").asText("main")),
                    "");
        }
        return existing;
    }

    /** A UDP flow never ends, so it would keep going to a replica that has left, or past a port that is new. */
    private void clearUdpFlows(RouterPlan plan) {
        Map<Integer, Set<Integer>> now = new HashMap<>();
        for (List<Backend> backends : plan.published().values()) {
            PortForward port = backends.get(0).port().port();
            if (port.isUdp()) {
                Set<Integer> addresses = now.computeIfAbsent(port.hostPort(), number -> new HashSet<>());
                RouterPlan.serving(backends)
                        .forEach(backend -> addresses.add(backend.vm().address()));
            }
        }
        now.keySet().stream()
                .filter(port -> !udpBackends.containsKey(port))
                .forEach(port -> deleteFlows(false, port, "--reply-port-src", port.toString()));
        udpBackends.forEach((port, addresses) -> {
            addresses.stream()
                    .filter(address -> !now.getOrDefault(port, Set.of()).contains(address))
                    .forEach(address -> deleteFlows(true, port, "--reply-src", text(address)));
            if (!now.containsKey(port)) {
                deleteFlows(false, port, "--reply-src", text(plan.ownAddress()));
            }
        });
        udpBackends = now;
    }

    private void deleteFlows(boolean inRouter, int port, String option, String value) {
        if (Programs.find("conntrack").isEmpty()) {
            LOG.warn(
                    "clients of UDP port {} may keep sending to a replica that has left: install the package conntrack",
                    port);
            return;
        }
        // conntrack fails if no flow matches.
        Links.attempt(() -> (inRouter ? namespace : Links.HOST)
                .run("conntrack", "-D", "-p", "udp", "--orig-port-dst", Integer.toString(port), option, value));
    }

    long packets(String counter) {
        return Links.json(namespace, "nft", "--json", "list", "counter", "ip", "stardust", counter)
                .findPath("packets")
                .asLong();
    }

    /** Returns whether a router, or a part of one, exists. */
    static boolean exists(RouterNames names) {
        return names.namespace().exists() || Files.exists(names.directory());
    }

    static void remove(RouterNames names) throws IOException {
        if (exists(names)) {
            removeNamespace(names);
            FileTree.delete(names.directory());
        }
    }

    private static void removeNamespace(RouterNames names) throws IOException {
        if (!names.namespace().exists()) {
            return;
        }
        IngressProxy.remove(names.proxyDirectory());
        RouterServices.stop(names);
        Tunnel.remove(names);
        Uplink.remove(names);
        Links.remove(
                Links.HOST,
                Links.aliases(Links.HOST).keySet().stream()
                        .filter(link -> link.matches("sd" + names.id() + "[cv].*|" + names.wireGuard()))
                        .map("link del "::concat)
                        .toList());
        Links.ip(Links.HOST, "netns del " + names.namespace().name());
    }
}
