package dev.stardust.ops.cli.node;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.resource.Networks.Host;
import dev.stardust.ops.resource.Networks.Probe;
import dev.stardust.ops.resource.Networks.Problem;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;

class NetworkChecksTest {
    private static final Host GOOD = new Host("a", "alive", "192.0.2.1:7704", true, null, List.of());
    private static final Host ROOTLESS = new Host("b", "alive", null, null, "no root", List.of());

    private static List<String> findings(Supplier<Probe> request) {
        List<String> rows = new ArrayList<>();
        NetworkChecks.run(
                request,
                (host, finding) -> rows.add((host + " " + finding.status() + ": " + finding.message()).strip()));
        return rows;
    }

    @Test
    void anUnusedNetworkCausesNoWarning() {
        assertEquals(
                List.of("ok: the cluster network is not in use"),
                findings(() -> new Probe(0, List.of(ROOTLESS), List.of(), List.of())));
    }

    @Test
    void successIsReportedOnlyForHostsThatWereTested() {
        assertEquals(
                List.of("ok: full-size packets pass between 2 hosts"),
                findings(() -> new Probe(1, List.of(GOOD), List.of("a", "c"), List.of())));
        assertEquals(List.of("warning: not checked: timed out"), findings(() -> {
            throw new CliException(CliException.TIMEOUT, "timed out");
        }));
    }

    @Test
    void eachProblemIsReportedForItsHost() {
        List<Host> hosts = List.of(
                GOOD,
                ROOTLESS,
                new Host("c", "alive", "192.0.2.3:7704", true, "overlap", List.of("8080")),
                new Host("d", "alive", null, null, null, List.of()),
                new Host("e", "dead", null, null, null, List.of()));

        assertEquals(
                List.of(
                        "b warning: the host cannot run VMs of cluster networks: no root",
                        "c error: the host cannot run VMs of cluster networks: overlap",
                        "c warning: another program uses these published ports, so this host does not forward them: 8080",
                        "d warning: the host has not joined the cluster network yet",
                        "a error: open 7704/udp"),
                findings(() -> new Probe(1, hosts, List.of("a", "c"), List.of(new Problem("a", "open 7704/udp")))));
    }
}
