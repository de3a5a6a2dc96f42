package dev.stardust.vm.network.overlay;

import static dev.stardust.vm.spec.network.Subnet.text;

import dev.stardust.cluster.membership.HostAddress;
import dev.stardust.vm.network.overlay.RouterPlan.Backend;
import dev.stardust.vm.network.overlay.dns.NameServer;
import dev.stardust.vm.network.overlay.dns.Zone;
import dev.stardust.vm.network.overlay.proxy.ProxyPlan;
import dev.stardust.vm.spec.SharedMount;
import dev.stardust.vm.spec.network.EgressRule;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.Subnet;
import dev.stardust.vm.state.NetworkMember;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Derives the router's firewall from a plan. A packet is checked where its VM runs, and routers trust each other. Traffic
 * between VMs is not tracked, because the kernel's connection table does not migrate with a VM.
 */
final class RouterRules {
    /** A DNS name must not open these ranges, because its owner decides what it resolves to. */
    private static final String PRIVATE = "{ 0.0.0.0/8, 10.0.0.0/8, 100.64.0.0/10, 127.0.0.0/8, 172.16.0.0/12,"
            + " 192.0.0.0/24, 192.168.0.0/16, 198.18.0.0/15, 224.0.0.0/3 }";

    private static final String FROM_VM = "iifname \"" + RouterNames.PORTS + "*\" ";
    private static final String FROM_TUNNEL = "iifname \"" + RouterNames.TUNNEL + "\" ";
    private static final String FROM_UPLINK = "iifname \"" + RouterNames.UPLINK + "\" ";
    private static final String FROM_PROXY = "meta skuid " + ProxyPlan.USER + " ";
    private static final int ROUTED_MARK = 0x53;

    /**
     * Marks a clone's connections to the ports of the ingress. Unlike a packet mark or an address, the maximum segment size
     * survives NAT and other machines. No real path has this one: it is odd, and tunnels allow at least 1,200 bytes.
     */
    private static final int CLONE_MSS = 1_093;

    private static final String RESET = "reject with tcp reset";
    private static final String PROHIBIT = "reject with icmp type admin-prohibited";
    private static final String TCP_OR_UDP = "meta l4proto { tcp, udp } ";
    private static final int MAX_RESOLVED = 4096;

    private final RouterPlan plan;
    private final Map<String, NetworkMember> fileServers = new HashMap<>();
    private final NftTable table = new NftTable();

    private RouterRules(RouterPlan plan) {
        this.plan = plan;
        plan.members().stream().filter(NetworkMember::fileServer).forEach(vm -> fileServers.put(vm.vm(), vm));
    }

    static NftTable of(RouterPlan plan) {
        RouterRules rules = new RouterRules(plan);
        rules.addSets();
        rules.addBaseChains();
        rules.addProxy();
        plan.local().forEach(rules::addVm);
        plan.local().stream()
                .filter(vm -> vm.cloned() || !vm.swap().seen().isEmpty())
                .forEach(rules::addSwap);
        return rules.table;
    }

    static String counter(int address) {
        return "refused_" + RouterNames.port(address);
    }

    static String outsideCounter(int address) {
        return "outside_" + RouterNames.port(address);
    }

    private Collection<String> sources() {
        return table.elements("set", "sources", "ifname . ipv4_addr");
    }

    private Collection<String> chainsOfPorts() {
        return table.elements("map", "ports", "ifname : verdict");
    }

    private Collection<String> swaps(String direction) {
        return table.elements("map", "swaps_" + direction, "ifname : verdict");
    }

    /** Returns the ports of the VMs whose gateway leads to the host. */
    private Collection<String> hostClients() {
        return table.elements("set", "host_clients", "ifname");
    }

    private void addSets() {
        hostClients();
        swaps("in");
        swaps("out");
        sources();
        chainsOfPorts();
        Collection<String> proxyPorts = table.elements("set", "proxy_ports", "inet_service");
        plan.proxyPorts().forEach(port -> proxyPorts.add(port.toString()));
        Collection<String> nodes = table.elements("set", "nodes", "ipv4_addr . inet_service");
        for (HostAddress node : plan.nodes()) {
            IntStream.range(0, RouterPlan.NODE_PORTS)
                    .forEach(i -> nodes.add(node.host() + " . " + (node.httpPort() + i)));
        }
        for (NetworkMember vm : plan.members()) {
            vm.settings().networks().forEach(network -> table.elements("set", "net_" + network, "ipv4_addr")
                    .add(vm.addressText()));
            vm.fileServers().stream().filter(fileServers::containsKey).forEach(server -> clientsOf(server)
                    .add(vm.addressText()));
        }
    }

    private Collection<String> clientsOf(String server) {
        return table.elements("set", "clients_" + server, "ipv4_addr");
    }

    private void addBaseChains() {
        String gateway = text(plan.subnet().gateway());
        String own = text(plan.ownAddress());
        String hosts = plan.subnet().hostRange().toString();
        String dhcp = FROM_VM + "udp dport 67 ";
        table.chain(
                "arrive",
                "type filter hook prerouting priority -300;",
                List.of(
                        dhcp + "ip daddr 255.255.255.255 notrack accept",
                        "iifname vmap @swaps_in",
                        FROM_VM + "iifname . ip saddr != @sources drop",
                        FROM_VM + "ip daddr 127.0.0.0/8 ip daddr != " + NameServer.DOCKER_ADDRESS + " drop",
                        toHostGateway() + "accept", // Stays tracked, for its translation.
                        "ip daddr " + plan.subnet() + " ip daddr != { " + own + ", " + text(plan.uplinkAddress())
                                + " } notrack"));
        table.chain(
                "depart",
                "type filter hook output priority -300;",
                List.of("ip saddr { " + gateway + ", "
                        + text(plan.subnet().wireGuard(plan.own().slot())) + " } notrack"));
        table.chain(
                "input",
                "type filter hook input priority 0; policy drop;",
                List.of(
                        "iifname \"sdw*\" udp dport " + Tunnel.INNER_PORT + " accept",
                        "ct state established,related accept",
                        dhcp + "accept",
                        FROM_VM + "ip daddr { " + gateway + ", " + NameServer.DOCKER_ADDRESS + " } " + TCP_OR_UDP
                                + "th dport 53 accept",
                        FROM_VM + "ip daddr " + gateway + " icmp type echo-request accept",
                        FROM_TUNNEL + "ip saddr " + hosts + " udp dport " + NameServer.ECHO_PORT + " accept",
                        FROM_UPLINK + "tcp dport @proxy_ports tcp option maxseg size " + CLONE_MSS + " " + RESET,
                        FROM_UPLINK + "ip daddr " + own + " tcp dport @proxy_ports accept",
                        FROM_UPLINK + "ct state new meta l4proto tcp " + RESET,
                        FROM_UPLINK + "ct state new reject"));
        table.chain(
                "forward",
                "type filter hook forward priority 0; policy drop;",
                List.of(
                        "tcp flags & (syn | rst) == syn tcp option maxseg size set rt mtu",
                        "ct state established,related accept",
                        FROM_TUNNEL + "oifname != \"" + RouterNames.UPLINK + "\" accept",
                        FROM_UPLINK + "ct status dnat accept",
                        "iifname vmap @ports"));
        table.chain("publish", "type nat hook prerouting priority -100;", publishing());
        table.chain(
                "translate",
                "type nat hook postrouting priority 100;",
                List.of(
                        "oifname \"" + RouterNames.UPLINK + "\" snat to " + own,
                        // Replies then return to this router, wherever the replica runs or moves.
                        "ct mark 1 snat to " + own));
        // The DHCP server already uses the guest's addresses.
        table.chain(
                "deliver",
                "type filter hook postrouting priority 200;",
                List.of("ip saddr " + gateway + " udp sport 67 accept", "oifname vmap @swaps_out"));
    }

    /** Matches the packets that a gateway passes to the host. The router keeps its own DNS and DHCP ports. */
    private String toHostGateway() {
        return "iifname @host_clients ip daddr " + text(plan.subnet().gateway()) + " " + TCP_OR_UDP
                + "th dport != { 53, 67 } ";
    }

    private List<String> publishing() {
        List<String> rules = new ArrayList<>(List.of(toHostGateway() + "dnat to " + text(plan.uplinkAddress())));
        plan.published().values().forEach(all -> balancing(all).forEach(rule -> rules.add(FROM_UPLINK + rule)));
        return rules;
    }

    /** The replicas of a port differ in their guest port or mode only while an update changes it. */
    private static List<String> balancing(List<Backend> all) {
        List<String> rules = new ArrayList<>();
        List<Backend> serving = RouterPlan.serving(all);
        int remaining = serving.size();
        Map<String, List<Backend>> groups = serving.stream()
                .collect(
                        Collectors.groupingBy(backend -> backend.port().toString(), TreeMap::new, Collectors.toList()));
        for (List<Backend> group : groups.values()) {
            PortForward port = group.get(0).port().port();
            rules.add(port.transport() + " dport " + port.hostPort()
                    + (remaining == group.size() ? "" : " numgen random mod " + remaining + " < " + group.size())
                    + (group.get(0).port().hostMode() ? "" : " ct mark set 1")
                    + " dnat to numgen inc mod " + group.size() + " map { "
                    + IntStream.range(0, group.size())
                            .mapToObj(i -> i + " : " + group.get(i).vm().addressText())
                            .collect(Collectors.joining(", "))
                    + " } : " + port.guestPort());
            remaining -= group.size();
        }
        return rules;
    }

    /** Balances the proxy's connections like those of a published port, and lets its user open no others. */
    private void addProxy() {
        Collection<String> routes = table.elements("map", "routes", "ipv4_addr . inet_service : verdict");
        plan.routed().forEach((route, backends) -> {
            String chain = "route_" + Integer.toHexString(route.address()) + "_" + route.port();
            routes.add(text(route.address()) + " . " + route.port() + " : goto " + chain);
            table.chain(chain, "", balancing(backends));
        });
        table.chain(
                "proxy_balance",
                "type nat hook output priority -100;",
                List.of(FROM_PROXY + "ip daddr . tcp dport vmap @routes"));
        table.chain(
                "proxy_confine",
                "type filter hook output priority 0;",
                List.of(
                        // Inside WireGuard, a packet passes this chain again after VXLAN has wrapped it.
                        FROM_PROXY + "meta mark " + ROUTED_MARK + " accept",
                        FROM_PROXY + "ct status dnat meta mark set " + ROUTED_MARK + " accept",
                        FROM_PROXY + "ct direction reply accept",
                        FROM_PROXY + "ct state new tcp flags & (syn | ack) == syn " + RESET,
                        FROM_PROXY + "drop"));
    }

    /** Translates before the first rule and after the last, so that all others see only real addresses. */
    private void addSwap(NetworkMember vm) {
        Map<Integer, Integer> real = new TreeMap<>();
        vm.swap().seen().forEach((address, seen) -> real.put(seen, address));
        table.declare("counter", outsideCounter(vm.address()), "");
        String count = " counter name \"" + outsideCounter(vm.address()) + "\"";
        addSwap(vm, "in", real, List.of());
        List<String> counting = new ArrayList<>();
        // The router's own resets have outside addresses, and must not keep a clone awake.
        for (String use : List.of("tcp flags & rst == 0 ", "meta l4proto udp ")) {
            counting.add(use + "ip saddr " + plan.subnet().hostRange() + count);
            counting.add(use + "ip saddr != { " + plan.subnet() + ", 127.0.0.0/8 }" + count);
        }
        addSwap(vm, "out", vm.swap().seen(), counting);
    }

    private void addSwap(NetworkMember vm, String direction, Map<Integer, Integer> addresses, List<String> before) {
        String port = RouterNames.port(vm.address());
        String chain = "swap_" + direction + "_" + port;
        String map = addresses.entrySet().stream()
                .map(pair -> text(pair.getKey()) + " : " + text(pair.getValue()))
                .collect(Collectors.joining(", ", " map { ", " }"));
        swaps(direction).add("\"" + port + "\" : jump " + chain);
        List<String> rules = new ArrayList<>(before);
        if (!addresses.isEmpty()) {
            rules.addAll(List.of("ip saddr set ip saddr" + map, "ip daddr set ip daddr" + map));
        }
        table.chain(chain, "", rules);
    }

    /** Keeps a clone from reaching its original through a published port or the ingress, and ends the connections that it has inherited. */
    private List<String> cloneRules() {
        List<String> rules = new ArrayList<>(List.of("tcp flags & (syn | rst) == 0 " + RESET));
        Set<String> ports = new TreeSet<>();
        plan.members().forEach(vm -> vm.settings()
                .ports()
                .forEach(port -> ports.add(Integer.toString(port.port().hostPort()))));
        plan.proxyPorts().forEach(port -> ports.add(port.toString()));
        Set<String> hosts = plan.nodes().stream().map(HostAddress::host).collect(Collectors.toCollection(TreeSet::new));
        if (!ports.isEmpty() && !hosts.isEmpty()) {
            String target =
                    "ip daddr { " + String.join(", ", hosts) + " } th dport { " + String.join(", ", ports) + " } ";
            rules.add("meta l4proto tcp " + target + RESET);
            rules.add("meta l4proto udp " + target + PROHIBIT);
        }
        if (plan.proxy() != null) {
            table.chain("clone_to_ingress", "", cloneToIngressRules());
            rules.add("tcp dport @proxy_ports jump clone_to_ingress");
        }
        return rules;
    }

    /** Any address may lead to a proxy, whose router then refuses the marked connection. A load balancer may drop the mark. */
    private List<String> cloneToIngressRules() {
        List<String> rules = new ArrayList<>();
        plan.proxy()
                .trustedProxies()
                .forEach(range -> rules.add("ip daddr " + Subnet.parse(range) + " meta l4proto tcp " + RESET));
        String opening = "tcp flags & syn == syn tcp option maxseg ";
        // The kernel neither adds the option nor raises its value.
        rules.add(opening + "size set " + CLONE_MSS);
        rules.add(opening + "size " + CLONE_MSS + " return");
        rules.add("tcp flags & syn == syn " + RESET);
        return rules;
    }

    /** Returns the statements that count a VM's packet and refuse it. */
    private String refusal(NetworkMember vm) {
        table.declare("counter", counter(vm.address()), "");
        String count = "counter name \"" + counter(vm.address()) + "\" ";
        if (vm.swap().seen().isEmpty()) {
            return count + PROHIBIT;
        }
        // A guest with swapped addresses ignores an ICMP error, which quotes its real address.
        table.chain("refuse_swapped", "", List.of("meta l4proto tcp " + RESET, PROHIBIT));
        return count + "goto refuse_swapped";
    }

    private void addVm(NetworkMember vm) {
        String port = RouterNames.port(vm.address());
        sources().add("\"" + port + "\" . " + vm.addressText());
        chainsOfPorts().add("\"" + port + "\" : goto " + port);
        String refuse = refusal(vm);
        List<String> rules = new ArrayList<>();
        if (!vm.hostGatewayNames().isEmpty()) {
            hostClients().add("\"" + port + "\"");
            hostRules(vm, refuse)
                    .forEach(rule -> rules.add("ip daddr " + text(plan.uplinkAddress()) + " ct status dnat " + rule));
        }
        vm.settings().networks().forEach(network -> rules.add("ip daddr @net_" + network + " accept"));
        vm.fileServers().stream()
                .map(fileServers::get)
                .filter(Objects::nonNull)
                .forEach(server ->
                        rules.add("ip daddr " + server.addressText() + " tcp dport " + SharedMount.PORT + " accept"));
        if (vm.fileServer()) {
            clientsOf(vm.vm());
            rules.add("ip daddr @clients_" + vm.vm() + " tcp sport " + SharedMount.PORT + " accept");
        }
        rules.add("oifname \"" + RouterNames.TUNNEL + "\" ip daddr "
                + plan.subnet().hostRange() + " accept");
        if (vm.cloned()) {
            rules.addAll(cloneRules());
        }
        rules.add("ip daddr { " + plan.subnet() + ", 169.254.0.0/16 } " + refuse);
        rules.add("ct state invalid drop"); // NAT would let such a packet out with the guest's address.
        rules.add(TCP_OR_UDP + "ip daddr . th dport @nodes " + refuse);
        List<EgressRule> egress = vm.settings().egressRules();
        for (int i = 0; i < egress.size(); i++) {
            rules.add(allowing(egress.get(i), Zone.resolvedSet(vm.address(), i)));
        }
        rules.add(vm.settings().egress() == null ? "accept" : refuse);
        table.chain(port, "", rules);
    }

    private String allowing(EgressRule rule, String resolved) {
        if (rule.name() != null) {
            table.declare("set", resolved, "type ipv4_addr; flags timeout; size " + MAX_RESOLVED + ";");
        }
        String target = rule.range() != null
                ? "ip daddr " + rule.range() + " "
                : "ip daddr != " + PRIVATE + (rule.name() == null ? " " : " ip daddr @" + resolved + " ");
        return target + allowingPorts(rule);
    }

    /** Decides about a VM's connections to its host. An egress rule can name the host as the guest does, or by its address. */
    private List<String> hostRules(NetworkMember vm, String refuse) {
        if (vm.cloned()) {
            return List.of(refuse);
        }
        List<String> rules = new ArrayList<>();
        plan.nodes().stream()
                .map(node -> TCP_OR_UDP + "th dport " + node.httpPort() + "-"
                        + (node.httpPort() + RouterPlan.NODE_PORTS - 1) + " " + refuse)
                .distinct()
                .sorted()
                .forEach(rules::add);
        String address = plan.own().address();
        vm.settings().egressRules().stream()
                .filter(rule -> rule.range() == null
                        ? vm.hostGatewayNames().stream().anyMatch(name -> rule.covers(name.toLowerCase(Locale.ROOT)))
                        : rule.range().contains(plan.subnet().gateway())
                                || (address != null && rule.range().contains(Subnet.parseAddress(address))))
                .forEach(rule -> rules.add(allowingPorts(rule)));
        rules.add(vm.settings().egress() == null ? "accept" : refuse);
        return rules;
    }

    private static String allowingPorts(EgressRule rule) {
        String protocol = rule.protocol() != null
                ? "meta l4proto " + rule.protocol() + " "
                : rule.ports() == null ? "" : TCP_OR_UDP;
        return protocol + (rule.ports() == null ? "" : "th dport " + rule.ports() + " ") + "accept";
    }
}
