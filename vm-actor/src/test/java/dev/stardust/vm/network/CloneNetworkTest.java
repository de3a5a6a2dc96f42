package dev.stardust.vm.network;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.hypervisor.libc.ListeningSockets;
import dev.stardust.vm.guest.agent.GuestAgent;
import dev.stardust.vm.guest.agent.TestAgent;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests how the agent gives a clone new network addresses. A network namespace stands in for the guest. */
class CloneNetworkTest {
    private static final int WAIT_S = 20;
    private static final String FIRST = "02:00:00:00:00:0a";
    private static final String SECOND = "02:00:00:00:00:0b";

    @TempDir
    Path directory;

    @Test
    void cloneGetsItsOwnAddressesOnce() throws Exception {
        Path program = TestAgent.copy(directory);
        Path socket = directory.resolve("socket");
        try (Netns guest = new Netns("clone");
                Netns outside = new Netns("outside")) {
            for (String card : List.of("eth0", "eth1")) {
                guest.run("ip link add " + card + " type veth peer name cable");
                guest.run("ip link set cable netns " + outside.name());
                outside.run("ip link set cable name " + card);
                outside.run("ip link set " + card + " up");
            }
            Process agent = new ProcessBuilder(
                            "ip", "netns", "exec", guest.name(), program.toString(), "--unix", socket.toString())
                    .inheritIO()
                    .start();
            try {
                eventually(() -> assertTrue(ListeningSockets.has(socket, agent)));
                SocketChannel channel = SocketChannel.open(UnixDomainSocketAddress.of(socket));
                try (GuestAgent spoken = GuestAgent.connect(channel, "clone", TimeUnit.SECONDS.toMillis(WAIT_S))
                        .toCompletableFuture()
                        .get(WAIT_S, TimeUnit.SECONDS)) {
                    renew(spoken, "10.9.0.2/24,10.9.0.1");
                    guest.run("ip route replace default via 10.9.0.7");
                    renew(spoken, "10.9.0.2/24,10.9.0.1"); // Repeating the request changes nothing.
                    assertTrue(guest.run("ip route").contains("default via 10.9.0.7 dev eth0"));
                    renew(spoken, "10.9.0.3/24,10.9.0.1"); // Another VM of the same name has the same MAC addresses.
                    String said = guest.run("ip addr show eth0");
                    assertTrue(
                            said.contains(FIRST) && said.contains("10.9.0.3/24") && !said.contains("10.9.0.2/"), said);
                    assertTrue(guest.run("ip addr show eth1").contains(SECOND), said);
                    assertTrue(guest.run("ip route").contains("default via 10.9.0.1 dev eth0"), said);

                    outside.run("ip addr add 10.9.0.1/24 dev eth0");
                    outside.run("ip neigh replace 10.9.0.3 lladdr " + FIRST + " dev eth0 nud stale");
                    spoken.setMacs(List.of("02:00:00:00:00:99"))
                            .toCompletableFuture()
                            .get(WAIT_S, TimeUnit.SECONDS);
                    assertTrue(guest.run("ip link show eth0").contains("02:00:00:00:00:99"));
                    assertTrue(guest.run("ip route").contains("default via 10.9.0.1 dev eth0"), "routes stay");
                    assertTrue(outside.run("ip neigh show 10.9.0.3").contains("02:00:00:00:00:99"), "it is announced");

                    outside.run("sysctl -w net.ipv4.conf.eth0.arp_accept=1");
                    renew(spoken, "10.9.0.4/24,10.9.0.1");
                    assertFalse(
                            outside.run("ip neigh show 10.9.0.3").contains(FIRST),
                            "a clone does not claim the IP address of its source");
                }
            } finally {
                agent.destroy();
                agent.waitFor();
            }
        }
    }

    private static void renew(GuestAgent agent, String address) throws Exception {
        agent.newNetwork(List.of(FIRST, SECOND), address).toCompletableFuture().get(WAIT_S, TimeUnit.SECONDS);
    }
}
