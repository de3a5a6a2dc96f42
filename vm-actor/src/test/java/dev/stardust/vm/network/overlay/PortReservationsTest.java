package dev.stardust.vm.network.overlay;

import static dev.stardust.testing.Eventually.eventually;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.vm.network.BusyPorts;
import dev.stardust.vm.spec.network.PortForward;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class PortReservationsTest {
    @Test
    void clientThatArrivesBeforeTheFirewallRuleIsReset() throws IOException {
        int number = BusyPorts.bindOnce(false, PortForward.LOOPBACK, 0);
        PortReservations reservations = new PortReservations();
        assertEquals(Map.of(), reservations.hold(List.of(new PortForward(number, number, PortForward.LOOPBACK, null))));
        try (Socket client = new Socket(InetAddress.getLoopbackAddress(), number)) {
            client.setSoTimeout(100);
            eventually(() -> {
                reservations.resetStrayConnections();
                assertThrows(
                        SocketException.class, () -> client.getInputStream().read());
            });
            assertTrue(BusyPorts.isInUse(number, false), "the port stays reserved");
        } finally {
            reservations.hold(List.of());
        }
    }
}
