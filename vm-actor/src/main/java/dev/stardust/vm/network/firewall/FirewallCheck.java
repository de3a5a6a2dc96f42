package dev.stardust.vm.network.firewall;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;

/**
 * Checks whether the host's firewall drops traffic that guests need, and suggests the commands that allow it. It only
 * reads the rules and never changes them.
 */
public final class FirewallCheck {
    /** Traffic that the firewall drops, and the commands that allow it. */
    public record Problem(String text, List<String> commands) {}

    private static final String FIREWALLD = "inet firewalld";
    private static final List<String> LIST_IPTABLES = List.of("iptables-save");
    private static final List<String> LIST_NFTABLES = List.of("nft", "--json", "list", "ruleset");

    /** The guests' bridge, or empty when the node's ports are checked. */
    private final String bridge;

    private final List<Map<String, Chain>> tables = new ArrayList<>();

    private FirewallCheck(String bridge, String iptables, String nftables) {
        this.bridge = bridge;
        tables.add(Iptables.read(iptables));
        tables.addAll(Nftables.read(nftables));
    }

    /**
     * Checks the traffic of guests behind NAT.
     *
     * @param bridge the guests' bridge, which need not exist yet
     * @param output runs a command and returns its output, or an empty string if it fails
     * @return the problem and the commands that fix it; empty if nothing is dropped or the rules cannot be read
     */
    public static String ofNat(String bridge, Function<List<String>, String> output) {
        return ofNat(bridge, output.apply(LIST_IPTABLES), output.apply(LIST_NFTABLES));
    }

    /** Like {@link #ofNat(String, Function)}, with the commands separate from the text. */
    public static Optional<Problem> natProblem(String bridge, Function<List<String>, String> output) {
        return new FirewallCheck(bridge, output.apply(LIST_IPTABLES), output.apply(LIST_NFTABLES)).checkNat();
    }

    /** Checks the traffic between guests on an existing host bridge, which the firewall sees with br_netfilter. */
    public static String ofBridge(String bridge, Function<List<String>, String> output) {
        return ofBridge(bridge, output.apply(LIST_IPTABLES), output.apply(LIST_NFTABLES));
    }

    /** Checks the traffic that the host forwards to and from the router of the cluster network. */
    public static String ofForwarding(String uplink, Function<List<String>, String> output) {
        Map<String, Packet> packets = new LinkedHashMap<>();
        packets.put("outgoing traffic from guests", Packet.outward(uplink));
        packets.put("traffic to published ports", Packet.inward(uplink));
        return describe(
                new FirewallCheck(uplink, output.apply(LIST_IPTABLES), output.apply(LIST_NFTABLES)).check(packets));
    }

    /** Checks the traffic from other hosts to a node's three TCP ports and its UDP port on a network interface. */
    public static Optional<Problem> ofNode(String device, int portBase, Function<List<String>, String> output) {
        Map<String, Packet> packets = new LinkedHashMap<>();
        for (int port = portBase; port <= portBase + 3; port++) {
            String protocol = port < portBase + 3 ? "tcp" : "udp";
            packets.put(port + "/" + protocol, Packet.toNode(device, protocol, port));
        }
        return new FirewallCheck("", output.apply(LIST_IPTABLES), output.apply(LIST_NFTABLES)).check(packets);
    }

    static String ofNat(String bridge, String iptables, String nftables) {
        return describe(new FirewallCheck(bridge, iptables, nftables).checkNat());
    }

    private Optional<Problem> checkNat() {
        Map<String, Packet> packets = new LinkedHashMap<>();
        packets.put("DHCP requests from guests", Packet.dhcp(bridge));
        packets.put("DNS requests from guests", Packet.dns(bridge));
        packets.put("outgoing traffic from guests", Packet.outward(bridge));
        packets.put("traffic to published ports", Packet.inward(bridge));
        return check(packets);
    }

    static String ofBridge(String bridge, String iptables, String nftables) {
        return describe(new FirewallCheck(bridge, iptables, nftables)
                .check(Map.of("traffic between machines on the bridge " + bridge, Packet.between(bridge))));
    }

    private static String describe(Optional<Problem> found) {
        return found.map(problem ->
                        problem.text() + "; allow this traffic with: " + String.join("; ", problem.commands()))
                .orElse("");
    }

    private Optional<Problem> check(Map<String, Packet> packets) {
        Set<String> dropped = new LinkedHashSet<>();
        Set<String> commands = new TreeSet<>();
        packets.forEach((what, packet) -> tables.forEach(table -> table.values().stream()
                .filter(chain -> chain.hook().equals(packet.hook()) && chain.drops(packet, table))
                .forEach(chain -> {
                    dropped.add(what);
                    commands.add(
                            bridge.isEmpty()
                                    ? openPort(packet, chain, table.keySet())
                                    : command(packet, chain, table.keySet()));
                })));
        return dropped.isEmpty()
                ? Optional.empty()
                : Optional.of(new Problem(
                        "the firewall of this host drops " + String.join(", ", dropped), List.copyOf(commands)));
    }

    private static String openPort(Packet packet, Chain chain, Set<String> names) {
        String port = packet.to() + "/" + packet.protocol();
        if (chain.table().equals(FIREWALLD)) {
            return "firewall-cmd --permanent --add-port=" + port + " && firewall-cmd --reload";
        }
        if (!chain.table().isEmpty()) {
            return "nft insert rule " + chain.table() + " " + chain.name() + " " + packet.protocol() + " dport "
                    + packet.to() + " accept";
        }
        return names.stream().anyMatch(name -> name.startsWith("ufw-"))
                ? "ufw allow " + port
                : "iptables -I " + chain.name() + " -p " + packet.protocol() + " --dport " + packet.to() + " -j ACCEPT";
    }

    private String command(Packet packet, Chain chain, Set<String> names) {
        // Allowing all traffic to the bridge is safe: our own rules admit only replies and published ports.
        String way = packet.in().equals(bridge) ? "in" : "out";
        boolean input = packet.hook().equals("input");
        if (chain.table().equals(FIREWALLD)) {
            return "firewall-cmd --permanent --zone=trusted --change-interface=" + bridge + " && firewall-cmd --reload";
        }
        if (!chain.table().isEmpty()) {
            return "nft insert rule " + chain.table() + " " + chain.name() + " " + way.charAt(0) + "ifname " + bridge
                    + (input ? " udp dport '{ 53, 67 }'" : "") + " accept";
        }
        if (names.stream().anyMatch(name -> name.startsWith("ufw-"))) {
            return input
                    ? "ufw allow in on " + bridge + " to any port 53,67 proto udp"
                    : "ufw route allow " + way + " on " + bridge;
        }
        // Docker evaluates DOCKER-USER first and never modifies it.
        boolean docker = !input && names.contains("DOCKER-USER");
        return "iptables -I " + (docker ? "DOCKER-USER" : chain.name()) + " -" + way.charAt(0) + " " + bridge
                + (input ? " -p udp -m multiport --dports 53,67" : "") + " -j ACCEPT";
    }
}
