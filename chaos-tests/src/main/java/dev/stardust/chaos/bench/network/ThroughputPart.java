package dev.stardust.chaos.bench.network;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.External;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Measures one TCP stream and the round trip between guests on two hosts, beside the {@link HandMadeNetwork}. */
record ThroughputPart(BenchCluster cluster, HandMadeNetwork handMade, int rounds, int seconds) {
    private static final int PINGS = 100;
    private static final Pattern ROUND_TRIP = Pattern.compile("time=([0-9.]+) ms");
    private static final Pattern ADDRESS = Pattern.compile("inet ([0-9.]+)/");
    private static final String IPERF = External.find("iperf3").orElseThrow().toString();

    /**
     * A client and an iperf3 server, with the result of each round.
     *
     * @param client runs a command on the client and returns its output
     */
    private record Pair(
            String name, UnaryOperator<String> client, String server, List<Double> mbits, List<Double> roundTripsMs) {
        Pair(String name, UnaryOperator<String> client, String server) {
            this(name, client, server, new ArrayList<>(), new ArrayList<>());
        }
    }

    void measureContainers(Report report) throws IOException {
        report.add("### Containers");
        Namespace client = handMade.namespace(0);
        Namespace server = handMade.namespace(1);
        Daemon iperf = Daemon.start(server, IPERF + " -s");
        try (iperf) {
            Pair bare = new Pair(
                    "namespaces on veth pairs, " + handMade.description(),
                    command -> External.run(BenchCluster.TIMEOUT_S, client.wrap(List.of(command.split(" ")))),
                    server.address());
            compare(List.of(bare, bridged("container"), onClusterNetwork("container")), report);
        }
    }

    void measureVms(Report report) throws IOException {
        report.add("### VMs");
        compare(List.of(bridged("vm"), onClusterNetwork("vm")), report);
    }

    private Pair bridged(String runtime) throws IOException {
        return deploy(
                "bridged",
                "bridged, " + handMade.description(),
                runtime,
                List.of(handMade.guestInterface(0), handMade.guestInterface(1)));
    }

    private Pair onClusterNetwork(String runtime) throws IOException {
        String network = "{type: cluster, name: bench}";
        return deploy("cluster", "cluster network", runtime, List.of(network, network));
    }

    private Pair deploy(String deployment, String name, String runtime, List<String> interfaces) throws IOException {
        List<String> guests = new ArrayList<>();
        for (int host = 0; host < 2; host++) {
            guests.add(("{name: %s-%d, placement: {require: {host: %s}}, runtime: %s, image: %s,"
                            + " command: [%s, -s], networks: [%s]}")
                    .formatted(
                            deployment,
                            host,
                            cluster.node(host).name(),
                            runtime,
                            BenchCluster.IMAGE,
                            IPERF,
                            interfaces.get(host)));
        }
        cluster.deploy(deployment, guests);
        addressOf(deployment + "-0");
        return new Pair(
                name, command -> cluster.run("exec " + deployment + "-0 " + command), addressOf(deployment + "-1"));
    }

    /** Waits until the guest has an address. */
    private String addressOf(String guest) {
        Matcher found = ADDRESS.matcher("");
        LocalCluster.await(guest + " has an address", BenchCluster.TIMEOUT_MS, () -> found.reset(
                        cluster.run("exec " + guest + " busybox ip -4 address show scope global"))
                .find());
        return found.group(1);
    }

    /** The first pair is the baseline. The pairs take turns, so that a change in the machine's speed affects all. */
    private void compare(List<Pair> pairs, Report report) throws IOException {
        for (int round = 0; round <= rounds; round++) {
            for (Pair pair : pairs) {
                double roundTripMs = roundTripMs(pair);
                double mbits = mbits(pair);
                if (round > 0) {
                    pair.roundTripsMs.add(roundTripMs);
                    pair.mbits.add(mbits);
                }
            }
        }
        cluster.run("deployment rm --force bridged");
        cluster.run("deployment rm --force cluster");
        ReportTable table = new ReportTable("", "Mbit/s", "range", "ratio", "round trip, ms", "range", "ratio");
        Pair baseline = pairs.get(0);
        for (Pair pair : pairs) {
            table.row(
                    pair.name,
                    String.format(Locale.ROOT, "%.0f", median(pair.mbits)),
                    Ranges.of("%.0f", pair.mbits),
                    Timings.ratio(median(pair.mbits), median(baseline.mbits)),
                    String.format(Locale.ROOT, "%.3f", median(pair.roundTripsMs)),
                    Ranges.of("%.3f", pair.roundTripsMs),
                    Timings.ratio(median(pair.roundTripsMs), median(baseline.roundTripsMs)));
        }
        report.add(table);
        report.add(
                ("Medians of %d rounds, each with one iperf3 stream for %d s and the median of %d pings. The hand-made"
                                + " network has an MTU of %d. Goal: the cluster network is within %d%% of the first row.")
                        .formatted(
                                rounds,
                                seconds,
                                PINGS,
                                cluster.tunnel().handMadeMtu,
                                cluster.tunnel().tolerancePercent));
    }

    private double mbits(Pair pair) throws IOException {
        String output = pair.client.apply(IPERF + " --json --time " + seconds + " --client " + pair.server);
        double bits = new ObjectMapper()
                .readTree(output)
                .at("/end/sum_received/bits_per_second")
                .asDouble();
        if (bits <= 0) {
            throw new ToolException(
                    ToolException.INTERNAL, "iperf3 transferred nothing (" + pair.name + "): " + output);
        }
        return bits / 1e6;
    }

    /** Fails if no ping is answered, because ping then exits with an error. */
    private static double roundTripMs(Pair pair) {
        return median(ROUND_TRIP
                .matcher(pair.client.apply("busybox ping -i 0.01 -c " + PINGS + " " + pair.server))
                .results()
                .map(reply -> Double.valueOf(reply.group(1)))
                .toList());
    }

    private static double median(List<Double> values) {
        return Summary.of(values).median();
    }
}
