package dev.stardust.chaos.bench.network;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/** Measures the time until a new address is in the kernel of every host's router, among few and many addresses. */
final class ChangePart {
    static final int FEW_ADDRESSES = 10;

    private static final int BATCH = 100;
    private static final int QUIET_MS = 2000;
    private static final int CHANGE_TIMEOUT_MS = 60_000;

    private final BenchCluster cluster;
    private final Map<String, AddressMonitor> routes = new HashMap<>();
    private final Map<String, AddressMonitor> firewalls = new HashMap<>();
    private int members;
    private int changes;

    /** The time of each round until the last router had the address. */
    private record Times(List<Double> fromWriteMs, List<Double> fromCommandMs) {}

    private ChangePart(BenchCluster cluster) {
        this.cluster = cluster;
    }

    static void measure(BenchCluster cluster, int addresses, int rounds, Report report) throws IOException {
        report.add("### The time until a change is in every host's router");
        ChangePart part = new ChangePart(cluster);
        part.startGuests();
        Times few = part.measureAmong(FEW_ADDRESSES, rounds);
        Times many = part.measureAmong(addresses, rounds);
        ReportTable table = new ReportTable(
                "median ms", FEW_ADDRESSES + " addresses", "range", addresses + " addresses", "range", "ratio");
        row(table, "from the write (goal: under 1000; ratio at most 2)", few.fromWriteMs, many.fromWriteMs);
        row(table, "from the start of `deploy`", few.fromCommandMs, many.fromCommandMs);
        report.add(table);
        report.add("All addresses are on one network. Each host runs one idle test guest. The other addresses belong to"
                + " containers whose command has exited, which keep their addresses. A change deploys one"
                + " more such container. It is written when the leader appends it to its Raft log. It is complete when"
                + " `nft monitor` has shown the address in all three routers, and `ip monitor` has shown its route on"
                + " the two other hosts.");
    }

    private static void row(ReportTable table, String name, List<Double> few, List<Double> many) {
        double fewMs = Summary.of(few).median();
        double manyMs = Summary.of(many).median();
        table.row(
                name,
                String.format(Locale.ROOT, "%.0f", fewMs),
                Ranges.of("%.0f", few),
                String.format(Locale.ROOT, "%.0f", manyMs),
                Ranges.of("%.0f", many),
                Timings.ratio(manyMs, fewMs));
    }

    private void startGuests() throws IOException {
        members = cluster.hosts().size();
        cluster.deploy(
                "idle",
                List.of("{name: idle, count: " + members + ", spread: true, memory: 16MiB,"
                        + " args: rate_mibs=0 disk_read=0 hb_ms=60000 tick_us=1000000,"
                        + " networks: [{type: cluster, name: bench}]}"));
    }

    private Times measureAmong(int addresses, int rounds) throws IOException {
        while (members < addresses) {
            int count = Math.min(BATCH, addresses - members);
            String name = "from-" + members;
            cluster.run("deploy --detach " + deploymentFile(name, count));
            awaitExit(name, count);
            members += count;
        }
        Times times = new Times(new ArrayList<>(), new ArrayList<>());
        try (Teardown teardown = new Teardown()) {
            for (Member node : cluster.nodes().members()) {
                String router = cluster.router(node);
                routes.put(node.name(), teardown.add(new AddressMonitor(router, "ip monitor route")));
                firewalls.put(node.name(), teardown.add(new AddressMonitor(router, "nft monitor")));
            }
            change(new Times(new ArrayList<>(), new ArrayList<>())); // The warm-up round.
            for (int round = 0; round < rounds; round++) {
                change(times);
            }
        }
        return times;
    }

    private void change(Times times) throws IOException {
        String name = "change-" + ++changes;
        String vm = name + "-1";
        Path file = deploymentFile(name, 1);
        Member leader = cluster.nodes()
                .member(cluster.run("cluster status --format {{.leader}}").strip());
        keepQuiet();
        try (RaftLogWatch log = new RaftLogWatch(leader.data(), "addresses/" + vm)) {
            long startNs = System.nanoTime();
            cluster.run("deploy --detach " + file);
            keepQuiet();
            String address =
                    cluster.run("inspect " + vm + " --format {{.address}}").strip();
            List<AddressMonitor> monitors = new ArrayList<>(routes.values());
            // A host has a route to its own container only while that runs.
            monitors.remove(routes.get(
                    cluster.run("inspect " + vm + " --format {{.host}}").strip()));
            monitors.addAll(firewalls.values());
            LocalCluster.await("every router has " + address, CHANGE_TIMEOUT_MS, () -> monitors.stream()
                    .allMatch(monitor -> monitor.firstSeenNs(address).isPresent()));
            long lastNs = monitors.stream()
                    .mapToLong(monitor -> monitor.firstSeenNs(address).orElseThrow())
                    .max()
                    .orElseThrow();
            times.fromWriteMs.add((lastNs - log.writtenNs()) / 1e6);
            times.fromCommandMs.add((lastNs - startNs) / 1e6);
        }
        awaitExit(name, 1);
        cluster.run("deployment rm --force " + name);
    }

    /** Keeps the benchmark's other requests out of the measurement. */
    private static void keepQuiet() {
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(QUIET_MS));
    }

    private Path deploymentFile(String name, int count) throws IOException {
        return cluster.deploymentFile(
                name,
                List.of(("{name: %s, count: %d, memory: 32MiB, runtime: container, image: %s, command: [/bin/true],"
                                + " networks: [{type: cluster, name: bench}]}")
                        .formatted(name, count, BenchCluster.IMAGE)));
    }

    private void awaitExit(String deployment, int count) {
        LocalCluster.await("the VMs of " + deployment + " have exited", BenchCluster.TIMEOUT_MS, () -> {
            keepQuiet();
            return count
                    == cluster.run("ps -a --filter deployment=" + deployment + " --format {{.state}}")
                            .lines()
                            .filter("stopped"::equals)
                            .count();
        });
    }
}
