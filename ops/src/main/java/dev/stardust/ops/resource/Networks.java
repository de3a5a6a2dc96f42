package dev.stardust.ops.resource;

import java.util.List;

/** The API operations for cluster networks. The deploy or run that first names a network creates it. */
public final class Networks {
    public static final Operation<Void, Network[]> LIST = Operation.get(
                    "/networks", Network[].class, "List the cluster networks with their members.")
            .forViewers();

    public static final Operation<Void, Network> GET = Operation.get(
                    "/networks/{network}",
                    Network.class,
                    "Return a cluster network with its members and the hosts' state.")
            .forViewers();

    public static final Operation<Void, Named> REMOVE = Operation.delete(
                    "/networks/{network}", Named.class, "Remove a cluster network that has no members.")
            .forOperators();

    public static final Operation<Void, Probe> PROBE = Operation.get(
            "/cluster/network-probe",
            Probe.class,
            "Send full-size packets between all hosts through the cluster network. Takes up to 15 seconds.");

    private Networks() {}

    /**
     * A private network of VMs on any hosts.
     *
     * @param created the creation time, ISO 8601
     * @param subnet the addresses that all networks of the cluster share
     * @param hosts all hosts of the cluster; missing in a list of networks
     */
    public record Network(String name, String created, String subnet, List<Member> members, List<Host> hosts) {}

    /**
     * A VM on a network.
     *
     * @param service whether it gets new connections; unconfirmed if it did when its node stopped or died
     * @param names the names that other members resolve to it
     */
    public record Member(
            String vm,
            String address,
            String host,
            @OneOf({"in", "out", "unconfirmed"}) String service,
            List<String> names,
            List<Vms.Port> ports) {}

    /**
     * A host's part of the cluster network.
     *
     * @param state the state of its node
     * @param tunnel the address and UDP port at which other hosts reach it; missing if it has not joined
     * @param encrypted whether its tunnel uses WireGuard; missing if it has not joined
     * @param problem why it cannot carry traffic of the cluster network, or missing
     * @param busyPorts the published ports that another program uses on the host
     */
    public record Host(
            String name,
            @OneOf({"alive", "stopped", "dead"}) String state,
            String tunnel,
            Boolean encrypted,
            String problem,
            List<String> busyPorts) {}

    /**
     * The result of testing the cluster network.
     *
     * @param members the number of VMs on all networks; without any, nothing is tested
     * @param probed the hosts that sent test packets and reported the result
     * @param problems the failed tests, each with its remedy
     */
    public record Probe(int members, List<Host> hosts, List<String> probed, List<Problem> problems) {}

    /** A failed test of the cluster network, and the host that ran it. */
    public record Problem(String host, String message) {}

    /**
     * The settings and state of a VM on the cluster network.
     *
     * @param aliases its DNS names besides its own name; missing if it has none
     * @param egress the rules for its traffic to the outside, or only {@code none}; missing if all is allowed
     * @param service see {@link Member#service}
     * @param refusedPackets the packets that were refused since it started on its host; missing if the host does not
     *     respond, like {@code refusedNames}
     * @param refusedNames the DNS queries that its egress rules refused
     */
    public record Membership(
            List<String> clusterNetworks,
            List<String> aliases,
            List<String> egress,
            @OneOf({"in", "out", "unconfirmed"}) String service,
            Long refusedPackets,
            Long refusedNames) {}
}
