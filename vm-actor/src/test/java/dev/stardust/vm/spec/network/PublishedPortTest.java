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
    void theDefaultModeIsCluster() {
        assertFalse(PublishedPort.parse("8080:80").get(0).hostMode());
        assertEquals(PublishedPort.parse("8080:80"), PublishedPort.parse("8080:80,mode=cluster"));
        assertThrows(IllegalArgumentException.class, () -> PublishedPort.parse("8080:80,mode=ingress"));
    }
}
