package dev.stardust.chaos.bench.network;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The baseline: a bridge on each of the first two hosts, and a tunnel between them as an administrator would set it up.
 * A VXLAN device is a port of the bridges. WireGuard carries no Ethernet frames, so the hosts route between the bridges.
 */
final class HandMadeNetwork {
    private static final String BRIDGE = "br0";
    private static final int WIREGUARD_PORT = 51820;

    private final BenchCluster cluster;
    private final Teardown teardown;
    private final Tunnel tunnel;
    private String description = "VXLAN";

    private HandMadeNetwork(BenchCluster cluster, Teardown teardown) {
        this.cluster = cluster;
        this.teardown = teardown;
        tunnel = cluster.tunnel();
    }

    static HandMadeNetwork create(BenchCluster cluster, Teardown teardown) throws IOException {
        HandMadeNetwork network = new HandMadeNetwork(cluster, teardown);
        for (int host = 0; host < 2; host++) {
            network.addBridge(host);
            network.addNamespace(host);
        }
        for (int host = 0; host < 2; host++) {
            if (network.tunnel == Tunnel.VXLAN) {
                network.addVxlan(host);
            } else {
                network.addWireGuard(host);
            }
        }
        return network;
    }

    /** Names the tunnel's implementation. */
    String description() {
        return description;
    }

    /** Returns the entry of {@code networks} for the one guest that a host's bridge has at a time. */
    String guestInterface(int host) {
        return "{type: bridged, bridge: %s, mac: '%s', mtu: %d}".formatted(BRIDGE, guestMac(host), tunnel.handMadeMtu);
    }

    /** Returns a bare network namespace that a veth pair connects to the host's bridge. */
    Namespace namespace(int host) {
        return new Namespace(cluster.hosts().get(host).name() + "-peer", prefix(host) + "3", "peer");
    }

    private static String guestMac(int host) {
        return "02:00:00:00:0" + host + ":02";
    }

    private static String prefix(int host) {
        return "10.219." + host + ".";
    }

    private String mask() {
        return tunnel == Tunnel.VXLAN ? "/16" : "/24";
    }

    private void addBridge(int host) throws IOException {
        run(
                host,
                """
                ip link add %1$s address 02:00:00:00:0%2$d:01 mtu %3$d up type bridge
                ip address add %4$s dev %1$s
                """
                        .formatted(BRIDGE, host, tunnel.handMadeMtu, prefix(host) + "1" + mask()));
        start(
                host,
                "dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file= --port=0 --leasefile-ro"
                        + " --bind-interfaces --interface=%s --dhcp-range=%s0,static --dhcp-host=%s,%s2"
                                .formatted(BRIDGE, prefix(host), guestMac(host), prefix(host)));
    }

    private void addNamespace(int host) {
        Namespace peer = namespace(host);
        External.run(BenchCluster.TIMEOUT_S, List.of("ip", "netns", "add", peer.name()));
        teardown.add(() -> External.run(BenchCluster.TIMEOUT_S, List.of("ip", "netns", "del", peer.name())));
        run(
                host,
                """
                ip link add %1$s mtu %2$d master %3$s up type veth peer name eth0 mtu %2$d netns %4$s
                ip -n %4$s address add %5$s dev eth0
                ip -n %4$s link set eth0 up
                ip -n %4$s route add default via %6$s1
                """
                        .formatted(
                                peer.veth(),
                                tunnel.handMadeMtu,
                                BRIDGE,
                                peer.name(),
                                peer.address() + mask(),
                                prefix(host)));
    }

    private void addVxlan(int host) {
        run(
                host,
                "ip link add vxlan0 mtu %d master %s up type vxlan id 1 dstport 4789 dev eth0 remote %s"
                        .formatted(
                                tunnel.handMadeMtu,
                                BRIDGE,
                                cluster.hosts().get(1 - host).address()));
    }

    private void addWireGuard(int host) throws IOException {
        // The control sockets of wireguard-go share one directory, so the name must be unique on this machine.
        String device = "sdbn-wg" + host;
        try {
            run(host, "ip link add " + device + " type wireguard");
            description = "the kernel's WireGuard";
        } catch (ToolException noKernelModule) {
            description = "wireguard-go";
            // Unlike --foreground, the variable also suppresses a banner.
            start(host, "env WG_PROCESS_FOREGROUND=1 wireguard-go " + device);
            Path socket = Path.of("/run/wireguard", device + ".sock");
            teardown.add(() -> Files.deleteIfExists(socket));
            LocalCluster.await("wireguard-go is listening", BenchCluster.TIMEOUT_MS, () -> Files.exists(socket));
        }
        run(
                host,
                """
                wg set %1$s listen-port %2$d private-key %3$s peer "$(wg pubkey <%4$s)" endpoint %5$s:%2$d allowed-ips %6$s
                ip link set %1$s mtu %7$d up
                ip route add %6$s dev %1$s
                echo 1 >/proc/sys/net/ipv4/ip_forward
                """
                        .formatted(
                                device,
                                WIREGUARD_PORT,
                                key(host),
                                key(1 - host),
                                cluster.hosts().get(1 - host).address(),
                                prefix(1 - host) + "0/24",
                                tunnel.handMadeMtu));
    }

    private Path key(int host) throws IOException {
        Path file = cluster.file("wireguard-" + host + ".key");
        return Files.exists(file)
                ? file
                : Files.writeString(file, External.run(BenchCluster.TIMEOUT_S, List.of("wg", "genkey")));
    }

    private void run(int host, String script) {
        External.run(BenchCluster.TIMEOUT_S, cluster.hosts().get(host).wrap(List.of("sh", "-ec", script)));
    }

    private void start(int host, String command) throws IOException {
        teardown.add(Daemon.start(cluster.hosts().get(host), command));
    }
}
