package dev.stardust.vm.network;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.spec.network.GuestNic;
import dev.stardust.vm.spec.network.LinkLocal;
import dev.stardust.vm.spec.network.NetworkException;
import dev.stardust.vm.spec.network.NicSpec;
import dev.stardust.vm.spec.network.Subnet;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Counts the entries that two guests create in the table of a host, all in network namespaces. Veth pairs stand in for taps. */
class ConnectionLimitsTest {
    /** The host reports a table of this size, which allows 16 connections, a burst of 32, and one more each second. */
    private String tableSize = "256";

    private static final int FLOWS = 300;

    @TempDir
    Path directory;

    private final Netns host = new Netns("limits");
    private final Netns busy = new Netns("busy");
    private final Netns quiet = new Netns("quiet");
    private String unsupported;

    @AfterEach
    void removeNamespaces() {
        List.of(host, busy, quiet).forEach(Netns::close);
    }

    private String run(List<String> command, String input) {
        if (unsupported != null && input.contains(unsupported)) {
            throw new NetworkException("nft failed: No such file or directory");
        }
        return command.contains("net.netfilter.nf_conntrack_max")
                ? tableSize
                : host.runner().run(command, input);
    }

    private HostNetwork network() {
        return new HostNetwork(
                new NetworkSettings(
                        "a",
                        directory.resolve("network.json"),
                        directory.resolve("run"),
                        null,
                        "sdbr0",
                        Subnet.parse("10.213.0.0/24"),
                        false,
                        LinkLocal.BLOCKED),
                this::run);
    }

    private void plugIn(Netns guest, String port, String address) {
        host.run("ip link add " + port + " up type veth peer name eth0 netns " + guest.name());
        guest.run("ip address add " + address + " dev eth0");
        guest.run("ip link set eth0 up");
    }

    private void attach(HostNetwork network, Netns guest, String vm) {
        GuestNic nic = network.attach(vm, 0, NicSpec.nat(), null);
        plugIn(guest, vm, nic.address());
        String group = host.run("ip link show " + nic.tap()).replaceFirst("(?s).* group (\\S+).*", "$1");
        host.run("ip link set " + vm + " master sdbr0 group " + group);
    }

    /** Sends UDP flows to the host, and returns how many entries it has for that source. */
    private long open(Netns guest, String source, int flows) throws Exception {
        InetAddress gateway = InetAddress.getByName(source.replaceFirst("\\d+$", "1"));
        guest.call(() -> {
            try (DatagramSocket socket = new DatagramSocket(0, InetAddress.getByName(source))) {
                for (int port = 1; port <= flows; port++) {
                    socket.send(new DatagramPacket(new byte[1], 1, gateway, port));
                }
            }
            return null;
        });
        // Packets wait for ARP, which a bridge port drops until the kernel has noticed its carrier.
        eventually("ARP has answered", () -> guest.run("ip -4 neigh").contains("lladdr"));
        return host.run("conntrack -L -s " + source)
                .lines()
                .filter(line -> line.startsWith("udp"))
                .count();
    }

    @Test
    void natGuestKeepsItsLimitWithAnotherAddressAndAfterANodeRestart() throws Exception {
        host.runner().run(ConnectionLimits.check(), "");
        assertEquals("", host.run("nft list tables").strip());
        HostNetwork network = network();
        attach(network, busy, "busy");
        attach(network, quiet, "quiet");
        assertEquals(16, open(busy, "10.213.0.2", 20));
        network().recover(Set.of("busy", "quiet"));
        busy.run("ip address add 10.213.0.99/24 dev eth0");
        assertEquals(0, open(busy, "10.213.0.99", FLOWS));
        assertEquals(10, open(quiet, "10.213.0.3", 10));
    }

    @Test
    void rateIsLimitedOnAKernelThatCannotCount() throws Exception {
        unsupported = "ct count";
        attach(network(), busy, "busy");
        long entries = open(busy, "10.213.0.2", FLOWS);
        assertTrue(entries >= 32 && entries < FLOWS / 2, entries + " entries");
    }

    @Test
    void addressIsLimitedOnAKernelWithoutBridgeRules() throws Exception {
        unsupported = "table bridge";
        HostNetwork network = network();
        attach(network, busy, "busy");
        assertEquals(16, open(busy, "10.213.0.2", FLOWS));
        network.detach("busy");
        assertEquals("", host.run("nft list tables").strip());
    }

    @Test
    void eachInterfaceOfARouterHasItsOwnLimit() throws Exception {
        plugIn(busy, "vm1", "10.213.1.2/24");
        plugIn(quiet, "vm2", "10.213.2.2/24");
        host.run("ip address add 10.213.1.1/24 dev vm1");
        host.run("ip address add 10.213.2.1/24 dev vm2");
        ConnectionLimits.ofInterfaces("vm").install(this::run);
        assertEquals(16, open(busy, "10.213.1.2", FLOWS));
        assertEquals(10, open(quiet, "10.213.2.2", 10));
    }

    @Test
    void largeLimitHoldsAcrossSeveralLists() throws Exception {
        tableSize = "16384";
        attach(network(), busy, "busy");
        open(busy, "10.213.0.2", 1);
        assertEquals(1024, open(busy, "10.213.0.2", 1500));
    }
}
