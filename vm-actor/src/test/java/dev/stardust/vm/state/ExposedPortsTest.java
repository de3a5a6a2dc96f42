package dev.stardust.vm.state;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.vm.spec.network.PortForward;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class ExposedPortsTest {
    private static final ResolvedSpec.Nic NAT =
            new ResolvedSpec.Nic(null, null, 1500, 0, PortForward.parse("8080:80"), null);

    private static String published(List<ResolvedSpec.Nic> nics, String... exposed) {
        VmEntry vm = VmEntry.builder()
                .spec(ResolvedSpec.builder().name("db").networks(nics).build())
                .exposedPorts(List.of(exposed))
                .build();
        return ExposedPorts.published(vm).spec().publishedPorts().toString();
    }

    private static void assertRefused(String why, List<ResolvedSpec.Nic> nics, String... exposed) {
        String message = assertThrows(ClusterException.class, () -> published(nics, exposed))
                .getMessage();
        assertTrue(message.contains(why), message);
    }

    @Test
    void addsOnlyGuestPortsThatTheUserHasNotPublished() {
        assertEquals(
                "[8080:80, 127.0.0.1:0:80/udp, 127.0.0.1:0:5, 127.0.0.1:0:6]",
                published(List.of(NAT), "80/tcp", "80/udp", "5-6/tcp", "6", "0.0.0.0::22", "22:22", "9/sctp"));
    }

    @Test
    void neverPublishesNothingOrOnlyAPart() {
        assertRefused("exposes no TCP or UDP port", List.of(NAT), "9/sctp");
        assertRefused("has no interface", List.of(), "80/tcp");
        assertRefused("invalid port 99999/tcp", List.of(NAT), "99999/tcp");
        assertRefused(
                "more than 16",
                List.of(NAT),
                IntStream.range(80, 200).mapToObj(Integer::toString).toArray(String[]::new));
    }
}
