package dev.stardust.ops.cli.network;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.vm.spec.network.PublishedPort;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/** The options of {@code run} and {@code clone} that connect a VM to networks. */
public final class NetworkOptions {
    @Option(
            names = {"--net", "--network"},
            paramLabel = "NETWORK",
            description =
                    "Connect a network: cluster:NAME (a private network across all hosts), nat, nat:8080:80 (NAT with a published port), bridge:NAME (a bridge on"
                            + " the host) or none. Append ,limit=100Mbit to limit traffic in each direction. Repeatable"
                            + " (default: nat for an image; the original's networks for a copy).")
    private List<String> networks = List.of();

    @Option(
            names = {"-p", "--publish"},
            paramLabel = "[HOST:]GUEST",
            description =
                    "Forward a host port to a guest port, such as 8080:80. Without a host port, as in 80, choose a free one on 127.0.0.1; 0.0.0.0::80 opens it on all addresses. On a cluster network, the port answers on every host; append ,mode=host to publish it only on the VM's host. Repeatable.")
    private List<String> ports = List.of();

    @Option(
            names = {"-P", "--publish-all"},
            description =
                    "Publish each port that the image exposes on a free port of 127.0.0.1. With 'run', must come before IMAGE.")
    private boolean publishAll;

    @Option(
            names = "--network-alias",
            paramLabel = "NAME",
            description =
                    "Add a DNS name for the VM on its cluster networks. Repeatable. With 'run', must come before IMAGE.")
    private List<String> aliases = List.of();

    @Option(
            names = "--egress",
            paramLabel = "RULE|none",
            description =
                    "Allow only this traffic from a cluster network to the outside: an address range, a DNS name or a port, such as 192.0.2.0/24, *.debian.org:443 or 123/udp. Repeatable (default: all traffic; the original's rules for a copy). With 'run', must come before IMAGE.")
    private List<String> egress = List.of();

    /**
     * Returns the fields of an API request. The node validates the values.
     *
     * @param ofImage whether the VM gets a NAT network by default
     */
    public Map<String, Object> fields(boolean ofImage) {
        Map<String, Object> fields = new LinkedHashMap<>();
        List<Map<String, Object>> all = networks(networks, ports, ofImage);
        if (!all.isEmpty()) {
            fields.put("networks", all);
        }
        if (publishAll && disconnected()) {
            throw new CliException(CliException.USAGE, "--net none cannot be combined with -P");
        }
        if (publishAll) {
            fields.put("publishAll", true);
        }
        if (!aliases.isEmpty()) {
            fields.put("aliases", aliases);
        }
        if (egress.contains("none") && egress.size() > 1) {
            throw new CliException(CliException.USAGE, "--egress none cannot be combined with another --egress");
        }
        if (!egress.isEmpty()) {
            fields.put("egress", egress.contains("none") ? "none" : egress);
        }
        return fields;
    }

    /** Returns the ports of {@code -p} and of {@code --net nat:PORTS}. */
    public List<PublishedPort> published() {
        return networks(networks, ports, false).stream()
                .flatMap(network -> ((List<?>) network.getOrDefault("ports", List.of())).stream())
                .flatMap(port -> PublishedPort.parse(port.toString()).stream())
                .toList();
    }

    /** Adds ports as if they had been given with {@code -p}. */
    public void publish(List<String> more) {
        ports = Stream.concat(ports.stream(), more.stream()).toList();
    }

    /** Without {@code --net}, leaves the type of the interface to the node, because a token may not allow NAT. */
    public void leaveDefaultToNode(Map<String, Object> vm) {
        if (networks.isEmpty()) {
            vm.put("networks", ports.isEmpty() ? List.of(Map.of()) : networks(List.of(), ports, false));
        }
    }

    /** Whether {@code --net none} was given. */
    public boolean disconnected() {
        return networks.contains("none");
    }

    /** Makes the node refuse {@code --net none} for a copy that has an interface. */
    public void addDisconnected(Map<String, Object> vm) {
        if (disconnected()) {
            vm.put("disconnected", true);
        }
    }

    /** Builds the {@code networks} field from the values of {@code --net} and {@code -p}. */
    static List<Map<String, Object>> networks(List<String> networks, List<String> ports, boolean ofImage) {
        if (networks.contains("none")) {
            if (networks.size() > 1 || !ports.isEmpty()) {
                throw new CliException(CliException.USAGE, "--net none cannot be combined with -p or another --net");
            }
            return List.of();
        }
        List<Map<String, Object>> all = new ArrayList<>();
        networks.forEach(network -> all.add(NetworkOption.parse(network)));
        if (all.isEmpty() && ofImage) {
            all.add(NetworkOption.parse("nat"));
        }
        if (ports.isEmpty()) {
            return all;
        }
        List<String> mappings =
                ports.stream().map(port -> NetworkOption.port("-p", port)).toList();
        if (all.isEmpty()) {
            // An entry without a type is NAT, unless the VM is a copy of one on the cluster network.
            return List.of(Map.of("ports", mappings));
        }
        Map<String, Object> publisher = Stream.of("cluster", "nat")
                .flatMap(type ->
                        all.stream().filter(network -> network.get("type").equals(type)))
                .findFirst()
                .orElseThrow(
                        () -> new CliException(
                                CliException.USAGE,
                                "-p requires --net nat or --net cluster:NAME: a guest on a bridge is reached at its own address"));
        publisher.merge("ports", mappings, (own, added) -> Stream.concat(((List<?>) own).stream(), mappings.stream())
                .toList());
        return all;
    }
}
