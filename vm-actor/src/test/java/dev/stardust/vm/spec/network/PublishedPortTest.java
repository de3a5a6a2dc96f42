package dev.stardust.vm.spec.network;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;

class PublishedPortTest {
    @Test
    void theModeAppliesToEachPortOfARange() {
        List<PublishedPort> ports = PublishedPort.parse("127.0.0.1:53-54:5353-5354/udp,mode=host");

        assertEquals(
                List.of("53/udp", "54/udp"),
                ports.stream().map(PublishedPort::key).toList());
        for (PublishedPort port : ports) {
            assertTrue(port.hostMode());
            assertEquals(List.of(port), PublishedPort.parse(port.toString()));
        }
    }

    @Test
    void aFreePortIsOnLoopbackUnlessItNamesAnAddress() {
        for (String text : List.of("80", "80/tcp", ":80", "0:80", "127.0.0.1::80", "127.0.0.1:0:80")) {
            assertEquals(List.of(new PortForward(0, 80, "127.0.0.1", null)), PortForward.parse(text), text);
        }
        assertEquals(
                List.of(new PortForward(0, 53, "0.0.0.0", "udp"), new PortForward(0, 54, "0.0.0.0", "udp")),
                PortForward.parse("0.0.0.0::53-54/udp"));
        assertEquals(
                "127.0.0.1:30000:80",
                PortForward.parse("80").get(0).withHostPort(30_000).toString());
    }

    @Test
    void theDefaultModeIsCluster() {
        assertFalse(PublishedPort.parse("8080:80").get(0).hostMode());
        assertEquals(PublishedPort.parse("8080:80"), PublishedPort.parse("8080:80,mode=cluster"));
        assertThrows(IllegalArgumentException.class, () -> PublishedPort.parse("8080:80,mode=ingress"));
    }
}
