package dev.stardust.chaos.bench.network;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chunk.store.file.ProcessUser;
import java.io.IOException;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench network}. */
@Command(
        name = "network",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench network --only containers,migration --tunnels vxlan",
        description = "Compare the cluster network with hand-made tunnels, and measure the gap during a migration and"
                + " the time for a change to reach all hosts. Needs root.")
public final class NetworkCommand implements Callable<Integer>, Need.Declared {
    private static final int MAX_ADDRESSES = 1000;

    enum Part {
        CONTAINERS,
        VMS,
        MIGRATION,
        CHANGES
    }

    @Option(
            names = {"--only", "--parts"},
            paramLabel = "PART",
            split = ",",
            description = "Run only these parts, separated by commas: containers, vms, migration, changes"
                    + " (default: all).")
    private List<Part> parts = List.of(Part.values());

    @Option(
            names = "--tunnels",
            paramLabel = "TUNNEL",
            split = ",",
            description = "Measure only these clusters: vxlan has no TLS, wireguard has TLS (default: both).")
    private List<Tunnel> tunnels = List.of(Tunnel.values());

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Repeat each transfer and each change N times, after one warm-up round (default: 7).")
    private int rounds = 7;

    @Option(names = "--seconds", paramLabel = "N", description = "Run each transfer for N seconds (default: 5).")
    private int seconds = 5;

    @Option(names = "--moves", paramLabel = "N", description = "Migrate the VM N times (default: 20).")
    private int moves = 20;

    @Option(
            names = "--addresses",
            paramLabel = "N",
            description = "Compare changes among 10 addresses with changes among N, at most 1000 (default: 1000).")
    private int addresses = MAX_ADDRESSES;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.WIREGUARD, Need.CONTAINERS, Need.IPERF3);
    }

    @Override
    public Integer call() throws IOException {
        requirePrerequisites();
        String command = "./stardust bench network --only %s --tunnels %s --rounds %d --seconds %d --moves %d"
                        .formatted(names(parts), names(tunnels), rounds, seconds, moves)
                + " --addresses " + addresses;
        Report report =
                new Report("bench-network", "Cluster network", command, System.out).add(MachineDescription.text());
        for (Tunnel tunnel : tunnels) {
            try (Teardown teardown = new Teardown()) {
                measure(BenchCluster.start(tunnel, teardown), teardown, report);
            }
        }
        report.write(Report.home());
        return 0;
    }

    private void measure(BenchCluster cluster, Teardown teardown, Report report) throws IOException {
        report.add("## Three hosts in network namespaces, "
                + (cluster.tunnel() == Tunnel.WIREGUARD ? "with TLS and encryption" : "without TLS"));
        cluster.importImage(parts.contains(Part.VMS) || parts.contains(Part.MIGRATION));
        if (parts.contains(Part.CONTAINERS) || parts.contains(Part.VMS)) {
            ThroughputPart throughput =
                    new ThroughputPart(cluster, HandMadeNetwork.create(cluster, teardown), rounds, seconds);
            if (parts.contains(Part.CONTAINERS)) {
                throughput.measureContainers(report);
            }
            if (parts.contains(Part.VMS)) {
                throughput.measureVms(report);
            }
        }
        if (parts.contains(Part.MIGRATION)) {
            MigrationPart.measure(cluster, moves, report);
        }
        if (parts.contains(Part.CHANGES)) {
            ChangePart.measure(cluster, addresses, rounds, report);
        }
    }

    private void requirePrerequisites() {
        if (IntStream.of(rounds, seconds, moves).anyMatch(value -> value < 1)) {
            throw new ToolException(ToolException.USAGE, "--rounds, --seconds and --moves must be at least 1");
        }
        if (addresses <= ChangePart.FEW_ADDRESSES || addresses > MAX_ADDRESSES) {
            throw new ToolException(ToolException.USAGE, "--addresses must be from 11 to 1000, not " + addresses);
        }
        if (!ProcessUser.isRoot()) {
            throw new ToolException(
                    ToolException.REFUSED, "bench network creates network namespaces: run it with sudo");
        }
        for (String program : List.of("ip", "nft", "dnsmasq", "wg", "iperf3", "busybox")) {
            if (!External.present(program)) {
                throw new ToolException(
                        ToolException.REFUSED,
                        program + " is not installed. Run 'sudo apt-get install --no-install-recommends iproute2"
                                + " nftables dnsmasq-base wireguard-tools iperf3 busybox-static'");
            }
        }
    }

    private static String names(List<? extends Enum<?>> values) {
        return values.stream()
                .map(value -> value.name().toLowerCase(Locale.ROOT))
                .collect(Collectors.joining(","));
    }
}
