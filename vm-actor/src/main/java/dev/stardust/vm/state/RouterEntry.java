package dev.stardust.vm.state;

import java.util.List;

/**
 * A host's part of the cluster network, under the cluster state key {@code routers/HOST}.
 *
 * @param slot its position in {@link ClusterSubnet#hostRange}
 * @param address the host's IPv4 address; null if it has none
 * @param port the UDP port of its tunnel
 * @param mtu the largest IP packet that it can send to other hosts
 * @param publicKey its WireGuard key; null if its tunnel is not encrypted
 * @param problem why it takes no further members, or null
 * @param busyPorts the published ports that another program uses on the host
 * @param lacksTunnel whether the problem also cuts it off from the other hosts
 */
public record RouterEntry(
        int slot,
        String address,
        int port,
        int mtu,
        String publicKey,
        String problem,
        List<String> busyPorts,
        boolean lacksTunnel) {
    public RouterEntry {
        busyPorts = busyPorts == null ? List.of() : List.copyOf(busyPorts);
    }
}
