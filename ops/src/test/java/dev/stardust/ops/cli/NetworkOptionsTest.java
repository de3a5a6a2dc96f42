package dev.stardust.ops.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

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
            assertEquals(
                    List.of("run", option, "a", "app", "--", option, "b"),
                    List.of(GuestCommandArguments.separated(Main.commandLine(args), args)));
        }
    }
}
