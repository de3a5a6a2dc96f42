package dev.stardust.vm.network.firewall;

import java.util.Set;

/**
 * A simulated packet that is evaluated against the host's firewall rules.
 *
 * @param hook input or forward
 * @param in the incoming interface
 * @param out the outgoing interface, or empty
 * @param protocol udp or tcp
 * @param from the source port
 * @param to the destination port
 * @param addressed the destination's address type in iptables terms: LOCAL, BROADCAST or UNICAST
 * @param states the connection tracking states, in upper case
 */
record Packet(
        String hook, String in, String out, String protocol, int from, int to, String addressed, Set<String> states) {
    private static final String ELSEWHERE = "another";
    private static final int ANY_PORT = 40_000;

    /** A guest's DHCP request. */
    static Packet dhcp(String bridge) {
        return new Packet("input", bridge, "", "udp", 68, 67, "BROADCAST", Set.of("NEW"));
    }

    /** Another host's first packet to a port of the node. */
    static Packet toNode(String device, String protocol, int port) {
        return new Packet("input", device, "", protocol, ANY_PORT, port, "LOCAL", Set.of("NEW"));
    }

    /** A guest's DNS query. */
    static Packet dns(String bridge) {
        return new Packet("input", bridge, "", "udp", ANY_PORT, 53, "LOCAL", Set.of("NEW"));
    }

    /** A guest's connection to another machine. */
    static Packet outward(String bridge) {
        return new Packet("forward", bridge, ELSEWHERE, "tcp", ANY_PORT, 443, "UNICAST", Set.of("NEW"));
    }

    /** A connection from another machine to a published port. */
    static Packet inward(String bridge) {
        return new Packet("forward", ELSEWHERE, bridge, "tcp", ANY_PORT, 80, "UNICAST", Set.of("NEW", "DNAT"));
    }

    /** A connection between two guests on one bridge. */
    static Packet between(String bridge) {
        return new Packet("forward", bridge, bridge, "tcp", ANY_PORT, 80, "UNICAST", Set.of("NEW"));
    }
}
