package dev.stardust.vm.network;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.vm.spec.network.PortForward;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class PortRelaysTest {
    private final Netns host = new Netns("relays");

    @TempDir
    Path data;

    private PortRelays relays;

    @BeforeEach
    void create() {
        relays = new PortRelays(data.resolve("relays.json"));
    }

    @AfterEach
    void close() {
        try (host) {
            relays.close();
        }
    }

    private Future<String> holdUntilDemanded() {
        CompletableFuture<String> demanded = new CompletableFuture<>();
        relays.onDemand(demanded::complete);
        relays.gate("web").close();
        return demanded;
    }

    @Test
    void aDatagramWaitsAtThePortThatAVersionOneFileRestores() throws Exception {
        Files.copy(
                Path.of(getClass().getResource("/golden/sleep-v1/relays.json").toURI()), data.resolve("relays.json"));
        Future<String> demanded = holdUntilDemanded();
        assertEquals(7, host.call(() -> {
            relays.recover(Set.of("web"));
            try (DatagramSocket client = new DatagramSocket()) {
                client.send(new DatagramPacket(new byte[7], 7, InetAddress.getLoopbackAddress(), 5353));
            }
            assertEquals("web", demanded.get());
            try (DatagramSocket guest = new DatagramSocket(new InetSocketAddress(PortForward.RELAY_ADDRESS, 4000))) {
                relays.gate("web").open();
                DatagramPacket packet = new DatagramPacket(new byte[100], 100);
                guest.receive(packet);
                return packet.getLength();
            }
        }));
    }

    @Test
    void aHeldConnectionReachesThePreviousOwnerIfTheSleepFails() throws Exception {
        Future<String> demanded = holdUntilDemanded();
        assertEquals(42, host.call(() -> {
            relays.listen(new PortRelays.Port("web", new PortForward(8080, 80), "127.0.0.1"), () -> false);
            try (Socket client = new Socket(InetAddress.getLoopbackAddress(), 8080)) {
                client.getOutputStream().write(42);
                demanded.get();
                relays.giveBack("web");
                relays.gate("web").open();
                try (ServerSocket qemu = new ServerSocket(8080);
                        Socket accepted = qemu.accept()) {
                    return accepted.getInputStream().read();
                }
            }
        }));
    }
}
