package dev.stardust.ops.cli.network;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.root.CliRun;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class NetworkOptionsTest {
    private static Map<String, Object> fields(String arguments) {
        return CommandLine.populateCommand(new NetworkOptions(), arguments.split(" "))
                .fields(false);
    }

    @Test
    void portsArePublishedOnTheClusterNetworkRatherThanWithNat() {
        assertEquals(
                List.of(
                        Map.of("type", "nat"),
                        Map.of(
                                "type",
                                "cluster",
                                "name",
                                "a",
                                "limit",
                                "5Mbit",
                                "ports",
                                List.of("80:80", "81:81,mode=host")),
                        Map.of("type", "cluster", "name", "b")),
                fields("--net nat --net cluster:a,limit=5Mbit --net cluster:b -p 80:80 -p 81:81,mode=host")
                        .get("networks"));
    }

    @Test
    void portsWithoutANetworkLeaveTheTypeToTheNode() {
        assertEquals(Map.of("networks", List.of(Map.of("ports", List.of("80:80")))), fields("-p 80:80"));
    }

    @Test
    void egressIsNoneOrAList() {
        assertEquals(Map.of("egress", "none", "aliases", List.of("a")), fields("--egress none --network-alias a"));
        assertEquals(Map.of("egress", List.of("53/udp", "*.org")), fields("--egress 53/udp --egress *.org"));
        assertThrows(CliException.class, () -> fields("--egress none --egress 443"));
    }

    @Test
    void theNewOptionsAfterTheImageBelongToTheGuest() {
        for (String option : List.of("--egress", "--network-alias")) {
            String[] args = {"run", option, "a", "app", option, "b"};
            assertEquals(List.of("run", option, "a", "app", "--", option, "b"), List.of(CliRun.separated(args)));
        }
    }

    @Test
    void publishAllNeedsANetworkAndBelongsToTheGuestAfterTheImage() {
        assertEquals(Map.of("publishAll", true), fields("-P"));
        assertThrows(CliException.class, () -> fields("-P --net none"));
        assertEquals(List.of("run", "-dP", "app", "--", "-P"), List.of(CliRun.separated("run", "-dP", "app", "-P")));
    }

    @Test
    void imagesDefaultToNatAndPublishPortsThere() {
        assertEquals(List.of(Map.of("type", "nat")), NetworkOptions.networks(List.of(), List.of(), true));
        assertEquals(List.of(), NetworkOptions.networks(List.of(), List.of(), false));
        assertEquals(List.of(), NetworkOptions.networks(List.of("none"), List.of(), true));
        assertEquals(
                List.of(Map.of("type", "nat", "ports", List.of("8080:80", "53:53", "0.0.0.0:90-92:1-3/udp"))),
                NetworkOptions.networks(List.of("nat:8080:80"), List.of("53:53/tcp", "0.0.0.0:90-92:1-3/udp"), true));
        for (List<String> bad : List.of(List.of("none"), List.of("bridge:br0"))) {
            assertThrows(CliException.class, () -> NetworkOptions.networks(bad, List.of("1:1"), true));
        }
        CliException invalid =
                assertThrows(CliException.class, () -> NetworkOptions.networks(List.of(), List.of("53:"), true));
        assertTrue(
                invalid.getMessage().startsWith("-p: expected [ADDRESS:]HOST_PORT:GUEST_PORT"), invalid.getMessage());
    }
}
