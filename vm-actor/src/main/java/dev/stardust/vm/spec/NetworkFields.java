package dev.stardust.vm.spec;

import dev.stardust.vm.network.NicSpec;
import dev.stardust.vm.network.PortForward;
import dev.stardust.vm.spec.Node.Scalar;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;

/** Parses the {@code networks} field of a VM in a deployment file. */
final class NetworkFields {

    private static final int MAX_PORTS = 16;
    private static final int MIN_MTU = 576;
    private static final int MAX_MTU = 9000;
    private static final Pattern TYPE = Pattern.compile("nat|bridged");
    private static final Pattern BRIDGE = Pattern.compile("[a-zA-Z][a-zA-Z0-9_-]{0,14}");
    private static final Pattern MAC = Pattern.compile("[0-9a-f][02468ace](:[0-9a-f]{2}){5}");
    private static final Pattern LIMIT = Pattern.compile("([1-9][0-9]{0,4})Mbit");

    private NetworkFields() {}

    /**
     * Reads the networks. Errors are recorded in the reader.
     *
     * @param replicated whether the entry has a {@code count}; replicas cannot share a MAC address or a host port
     */
    static List<VmSpec.Network> read(FieldReader vm, boolean replicated) {
        List<Node> nodes = vm.list("networks", VmLimits.MAX_NETWORKS);
        List<VmSpec.Network> networks = new ArrayList<>();
        for (int i = 0; i < nodes.size(); i++) {
            networks.add(
                    network(new FieldReader(vm.errors(), vm.path("networks[" + i + "]"), nodes.get(i)), replicated));
        }
        return networks;
    }

    private static VmSpec.Network network(FieldReader in, boolean replicated) {
        boolean bridged = in.text("type", "nat", TYPE, "nat or bridged").equals("bridged");
        String bridge = in.text("bridge", null, BRIDGE, "the name of a bridge on the hosts");
        String mac = in.text("mac", null, MAC, "a MAC address with an even first byte, like 02:53:44:00:01:02");
        int mtu = in.wholeNumber("mtu", NicSpec.DEFAULT_MTU, MIN_MTU, MAX_MTU);
        String limit = in.text("limit", null, LIMIT, "a bandwidth limit per direction, like 100Mbit");
        List<PortForward> ports = ports(in);
        in.finish();
        if (bridged && bridge == null && !in.has("bridge")) {
            in.error(
                    "bridge", "missing required field for 'type: bridged': expected the name of a bridge on the hosts");
        }
        if (!bridged && in.has("bridge")) {
            in.error("bridge", "a nat network has no bridge: add 'type: bridged', or remove 'bridge'");
        }
        if (bridged && in.has("ports")) {
            in.error("ports", "ports can be published only on a network with 'type: nat'");
        }
        for (String own : new String[] {"mac", "ports"}) {
            if (replicated && in.has(own)) {
                in.error(
                        own,
                        "replicas cannot share this value: remove the field, or list the VMs separately instead of"
                                + " using 'count'");
            }
        }
        return new VmSpec.Network(bridge, mac, mtu, mbits(limit), ports);
    }

    private static int mbits(String limit) {
        return limit == null ? 0 : Integer.parseInt(limit.substring(0, limit.length() - "Mbit".length()));
    }

    private static List<PortForward> ports(FieldReader in) {
        List<PortForward> ports = new ArrayList<>();
        for (Node node : in.list("ports", MAX_PORTS)) {
            try {
                ports.addAll(
                        PortForward.parse(node instanceof Scalar scalar ? scalar.text() : FieldReader.describe(node)));
            } catch (IllegalArgumentException e) {
                in.error("ports", e.getMessage());
            }
        }
        if (ports.size() > MAX_PORTS) {
            in.error("ports", "expected at most " + MAX_PORTS + " ports, got " + ports.size());
        }
        return ports;
    }
}
