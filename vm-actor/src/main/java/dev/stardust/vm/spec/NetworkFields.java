package dev.stardust.vm.spec;

import dev.stardust.vm.spec.YamlNode.MapNode;
import dev.stardust.vm.spec.YamlNode.Scalar;
import dev.stardust.vm.spec.network.ClusterInterface;
import dev.stardust.vm.spec.network.EgressRule;
import dev.stardust.vm.spec.network.NicSpec;
import dev.stardust.vm.spec.network.PortForward;
import dev.stardust.vm.spec.network.PublishedPort;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Parses the fields {@code networks}, {@code ports}, {@code aliases} and {@code egress} of a VM in a deployment file. */
final class NetworkFields {
    private static final int MAX_ENTRIES = 16;
    private static final int MAX_ALIASES = 16;
    private static final int MAX_EGRESS_RULES = 64;
    private static final int MIN_MTU = 576;
    private static final int MAX_MTU = 9000;
    private static final Pattern TYPE = Pattern.compile("nat|bridged|cluster");
    private static final Pattern BRIDGE = Pattern.compile("[a-zA-Z][a-zA-Z0-9_-]{0,14}");
    private static final Pattern MAC = Pattern.compile("[0-9a-f][02468ace](:[0-9a-f]{2}){5}");
    private static final Pattern LIMIT = Pattern.compile("([1-9][0-9]{0,4})Mbit");
    private static final Pattern MODE = Pattern.compile("cluster|host");
    private static final Pattern NONE = Pattern.compile("none");
    private static final Pattern TEXT = Pattern.compile("[^\\p{Cntrl}]{1,300}");
    private static final String JOIN = "add 'network: NAME' to the file, or use 'run --net cluster:NAME'";

    private final FieldReader vm;
    private final FileScope file;
    private final boolean replicated;
    private final List<VmSpec.Network> interfaces = new ArrayList<>();

    // The entries of type cluster all describe one interface.
    private final Set<String> joined = new LinkedHashSet<>();
    private final List<PublishedPort> clusterPorts = new ArrayList<>();
    private int clusterMtu = ClusterInterface.DEFAULT_MTU;
    private int clusterMbits;

    private NetworkFields(FieldReader vm, FileScope file) {
        this.vm = vm;
        this.file = file;
        replicated = vm.has("count");
    }

    /**
     * Reads the interfaces. The one on the cluster network comes first, so that the guest uses its name server. Errors are
     * recorded in the reader.
     *
     * @param entry the name of the VM's entry in the file
     */
    static List<VmSpec.Network> read(FieldReader vm, FileScope file, String entry) {
        return new NetworkFields(vm, file).read(entry);
    }

    private List<VmSpec.Network> read(String entry) {
        if (file.network != null) {
            join(vm, file.prefix + file.network);
            file.ownNetworks.add(file.prefix + file.network);
        }
        List<YamlNode> nodes = vm.list("networks", MAX_ENTRIES);
        for (int i = 0; i < nodes.size(); i++) {
            readEntry(new FieldReader(vm.errors(), vm.path("networks[" + i + "]"), nodes.get(i)));
        }
        List<PublishedPort> ports = ports(vm);
        List<String> aliases = vm.texts("aliases", MAX_ALIASES, ClusterInterface.DNS_NAME, "a DNS name in lower case");
        List<String> egress = egress();
        if (file.defaultNetwork != null
                && joined.isEmpty()
                && interfaces.isEmpty()
                && (!ports.isEmpty() || vm.has("http"))
                && !vm.has("base")) {
            join(vm, file.defaultNetwork);
        }
        if (joined.isEmpty()) {
            Stream.of("aliases", "egress")
                    .filter(vm::has)
                    .forEach(field -> vm.error(field, "needs a cluster network: " + JOIN));
            addNatPorts(ports);
        } else {
            if (egress != null && !interfaces.isEmpty()) {
                vm.error("egress", "a nat or bridged interface would bypass it: remove that interface, or 'egress'");
            }
            if (vm.has("dns")) {
                vm.error("dns", "a VM on a cluster network needs the cluster's name server, so it cannot have others");
            }
            clusterPorts.addAll(ports);
            clusterPorts.forEach(port -> file.publish(vm, port, true));
            List<String> names = Stream.concat(
                            replicated && !entry.isEmpty() ? Stream.of(entry) : Stream.empty(), aliases.stream())
                    .distinct()
                    .toList();
            ClusterInterface cluster =
                    new ClusterInterface(List.copyOf(joined), names, file.prefix, clusterPorts, egress, List.of());
            interfaces.add(0, new VmSpec.Network(null, null, clusterMtu, clusterMbits, List.of(), cluster));
        }
        if (interfaces.size() > VmLimits.MAX_NETWORKS) {
            vm.error("networks", "expected at most " + VmLimits.MAX_NETWORKS + " items, got " + interfaces.size());
        }
        return interfaces;
    }

    private void join(FieldReader in, String network) {
        if (ClusterInterface.NETWORK.matcher(network).matches()) {
            joined.add(network);
        } else {
            in.error("name", "expected " + ClusterInterface.NETWORK_RULE + ", got '" + network + "'");
        }
    }

    private void readEntry(FieldReader in) {
        boolean byDefault = file.defaultNetwork != null && !in.has("type") && !in.has("name") && !vm.has("base");
        String type = in.text("type", byDefault ? "cluster" : "nat", TYPE, "nat, bridged or cluster");
        String name = in.text(
                "name",
                byDefault ? file.defaultNetwork : null,
                ClusterInterface.NETWORK,
                ClusterInterface.NETWORK_RULE);
        boolean own = in.flag("prefix", true) && !byDefault;
        String prefix = file.prefixOfNetwork(own);
        String bridge = in.text("bridge", null, BRIDGE, "the name of a bridge on the hosts");
        String mac = in.text("mac", null, MAC, "a MAC address with an even first byte, like 02:53:44:00:01:02");
        boolean cluster = type.equals("cluster");
        int mtu = in.wholeNumber("mtu", cluster ? clusterMtu : NicSpec.DEFAULT_MTU, MIN_MTU, MAX_MTU);
        String limit = in.text("limit", null, LIMIT, "a bandwidth limit per direction, like 100Mbit");
        List<PublishedPort> ports = ports(in);
        in.finish();
        boolean bridged = type.equals("bridged");
        if (bridged && !in.has("bridge")) {
            in.error(
                    "bridge", "missing required field for 'type: bridged': expected the name of a bridge on the hosts");
        }
        if (!bridged && in.has("bridge")) {
            in.error("bridge", "a " + type + " network has no bridge: set 'type: bridged', or remove 'bridge'");
        }
        if (!byDefault && cluster != in.has("name")) {
            in.error(
                    "name",
                    cluster
                            ? "missing required field for 'type: cluster': expected " + ClusterInterface.NETWORK_RULE
                            : "only a cluster network has a name: set 'type: cluster', or remove 'name'");
        }
        if (bridged && in.has("ports")) {
            in.error("ports", "ports can be published only on a network with 'type: nat' or 'type: cluster'");
        }
        if (in.has("mac") && (cluster || replicated)) {
            in.error(
                    "mac",
                    cluster
                            ? "the MAC address on a cluster network follows from the IP address: remove the field"
                            : "replicas cannot share this value: remove the field, or list the VMs separately instead"
                                    + " of using 'count'");
        }
        if (!cluster && in.has("prefix")) {
            in.error("prefix", "applies only to the name of a cluster network: remove 'prefix'");
        }
        if (!cluster) {
            interfaces.add(new VmSpec.Network(bridge, mac, mtu, mbits(limit), natPorts(in, ports)));
        } else if (name != null) {
            join(in, prefix + name);
            if (own || !prefix.isEmpty()) {
                file.ownNetworks.add(prefix + name);
            }
            clusterPorts.addAll(ports);
            clusterMtu = mtu;
            clusterMbits = limit == null ? clusterMbits : mbits(limit);
        }
    }

    /** Without a cluster network, the VM's own {@code ports} belong to its first NAT interface. */
    private void addNatPorts(List<PublishedPort> ports) {
        if (ports.isEmpty()) {
            return;
        }
        if (interfaces.isEmpty()) {
            interfaces.add(new VmSpec.Network(null, null, NicSpec.DEFAULT_MTU, 0, List.of()));
        }
        for (int i = 0; i < interfaces.size(); i++) {
            VmSpec.Network nat = interfaces.get(i);
            if (nat.bridge() == null) {
                List<PortForward> all = Stream.concat(nat.ports().stream(), natPorts(vm, ports).stream())
                        .toList();
                interfaces.set(i, new VmSpec.Network(null, nat.mac(), nat.mtu(), nat.limitMbits(), all));
                return;
            }
        }
        vm.error("ports", "ports can be published only on a network with 'type: nat' or 'type: cluster'");
    }

    private List<PortForward> natPorts(FieldReader in, List<PublishedPort> ports) {
        if (replicated && in.has("ports")) {
            in.error(
                    "ports",
                    "replicas cannot share this value with NAT: put them on a cluster network with 'network: NAME', or"
                            + " list the VMs separately instead of using 'count'");
        }
        ports.forEach(port -> file.publish(in, port, false));
        return ports.stream().map(PublishedPort::port).toList(); // NAT always publishes in host mode.
    }

    private static int mbits(String limit) {
        return limit == null ? 0 : Integer.parseInt(limit.substring(0, limit.length() - "Mbit".length()));
    }

    private List<PublishedPort> ports(FieldReader in) {
        List<PublishedPort> ports = new ArrayList<>();
        List<YamlNode> nodes = in.list("ports", VmLimits.MAX_PORTS);
        for (int i = 0; i < nodes.size(); i++) {
            try {
                PublishedPort.parse(portText(in, i, nodes.get(i))).stream()
                        .map(port -> new PublishedPort(file.overridden(port.port()), port.hostMode()))
                        .forEach(ports::add);
            } catch (IllegalArgumentException e) {
                in.error("ports", e.getMessage());
            }
        }
        if (ports.size() > VmLimits.MAX_PORTS) {
            in.error("ports", "expected at most " + VmLimits.MAX_PORTS + " ports, got " + ports.size());
        }
        ports.stream()
                .map(PublishedPort::port)
                .filter(port -> port.wantsFreePort() && !file.allowsFreePorts)
                .findFirst()
                .ifPresent(port -> in.error(
                        "ports",
                        "only 'run' and 'clone' choose a free host port: write HOST_PORT:GUEST_PORT, like 8080:"
                                + port.guestPort()));
        return ports;
    }

    /** The schema lists only the text form, which can also set the mode. */
    private static String portText(FieldReader in, int index, YamlNode node) {
        if (!(node instanceof MapNode map) || map.entries().isEmpty()) {
            return node instanceof Scalar scalar ? scalar.text() : FieldReader.describe(node);
        }
        FieldReader fields = new FieldReader(in.errors(), in.path("ports[" + index + "]"), node);
        String port = fields.text("port", "", TEXT, "a port mapping like 8080:80");
        String mode = fields.text("mode", "cluster", MODE, "cluster or host");
        fields.finish();
        return port + ",mode=" + mode;
    }

    /** Returns null if all traffic is allowed. */
    private List<String> egress() {
        if (!vm.isList("egress")) {
            String none = vm.text("egress", null, NONE, "none or a list of address ranges, ports and DNS names");
            return none == null ? null : List.of();
        }
        List<String> rules = new ArrayList<>();
        for (String rule : vm.texts("egress", MAX_EGRESS_RULES, TEXT, "an address range, a port or a DNS name")) {
            try {
                EgressRule.parse(rule);
                rules.add(rule.strip());
            } catch (IllegalArgumentException e) {
                vm.error("egress", e.getMessage());
            }
        }
        return rules;
    }
}
