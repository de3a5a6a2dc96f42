package dev.stardust.chaos.bench;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.MigrateBench.Result;
import dev.stardust.chaos.bench.StardustMigration.TargetCache;
import dev.stardust.chaos.net.Network;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;

/** The part of {@code stardust bench migrate} that migrates the test guest over an unlimited link. */
public final class TestGuestPart {
    /** The extra QEMU configurations run this many times fewer migrations. */
    private static final int VARIANT_SHARE = 5;

    private static final int QEMU_DEFAULT_DOWNTIME_MS = 300;

    private final int rounds;
    private final int downtimeMs;
    private final Pattern rows;
    private final Path olderCheckout;

    /**
     * Configures the part.
     *
     * @param downtimeMs QEMU's downtime limit
     * @param rows selects the rows by name
     * @param olderCheckout a built checkout of an older version to compare with, or null
     */
    public TestGuestPart(int rounds, int downtimeMs, Pattern rows, Path olderCheckout) {
        this.rounds = rounds;
        this.downtimeMs = downtimeMs;
        this.rows = rows;
        this.olderCheckout = olderCheckout;
    }

    /** Returns whether all of Stardust's migrations succeeded. A failure of QEMU is only reported. */
    public boolean measure(boolean withStardust, boolean withQemu, Report report) throws IOException {
        Map<String, Result> results;
        try (Teardown teardown = new Teardown()) {
            results = new MigrateBench(System.out).run(contenders(withStardust, withQemu, teardown));
        }
        report.add(MigrateReport.METHOD);
        report.add(MigrateReport.times(results));
        report.add(MigrateReport.bytes(results));
        if (withQemu) {
            report.add("QEMU: `" + String.join(" ", PeerMachine.here().words())
                    + "`, max-bandwidth 10 GB/s, downtime-limit " + downtimeMs + " ms unless the row states another.");
        }
        String problems = MigrateReport.problems(results);
        if (!problems.isEmpty()) {
            report.add("Problems:\n\n" + problems);
        }
        results.keySet().removeIf(name -> !name.startsWith("Stardust"));
        return MigrateReport.problems(results).isEmpty();
    }

    private Map<MigrationSubject, Integer> contenders(boolean withStardust, boolean withQemu, Teardown teardown)
            throws IOException {
        Path directory = Files.createTempDirectory("sdb-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        Path image = directory.resolve("image.raw");
        GuestSpec.writeDisk(image);
        Network network = teardown.add(Network.create("sdb", "10.213.0."));
        Map<MigrationSubject, Integer> all = new LinkedHashMap<>();
        if (withStardust) {
            addOurs(all, network, directory, image, teardown);
        }
        if (olderCheckout != null) {
            addOlder(all, network, directory, image, teardown);
        }
        if (withQemu) {
            addQemu(all, network, directory, image);
        }
        all.keySet().removeIf(contender -> !rows.matcher(contender.name()).find());
        // Registered last, so that guests are removed before their nodes and networks.
        all.keySet().forEach(c -> teardown.add(c::removeGuest));
        return all;
    }

    private void addOurs(
            Map<MigrationSubject, Integer> all, Network network, Path directory, Path image, Teardown teardown)
            throws IOException {
        List<Namespace> hosts = List.of(network.add("node-1"), network.add("node-2"), network.add("node-3"));
        StardustCluster cluster = teardown.add(new StardustCluster(
                Files.createDirectory(directory.resolve("cluster")), hosts, UnaryOperator.identity()));
        System.out.println("Starting three nodes, each in its own network namespace");
        cluster.form(image);
        System.out.println("Saving the bases that clones start from");
        cluster.saveBase(true);
        cluster.saveBase(false);
        all.put(
                new StardustMigration(
                        cluster, "Stardust, plain", TargetCache.NOTHING, true, directory.resolve("plain")),
                rounds);
        all.put(
                new StardustMigration(cluster, "Stardust, clone", TargetCache.BASE, true, directory.resolve("clone")),
                rounds);
        all.put(
                new StardustMigration(
                        cluster, "Stardust, way back", TargetCache.OLDER_COPY, true, directory.resolve("back")),
                rounds);
        all.put(
                new StardustMigration(cluster, "Stardust, idle", TargetCache.NOTHING, false, directory.resolve("idle")),
                rounds);
        all.put(
                new StardustMigration(
                        cluster, "Stardust, idle, clone", TargetCache.BASE, false, directory.resolve("idle-clone")),
                rounds);
        all.put(
                new StardustMigration(
                        cluster, "Stardust, idle, back", TargetCache.OLDER_COPY, false, directory.resolve("idle-back")),
                rounds);
    }

    private void addOlder(
            Map<MigrationSubject, Integer> all, Network network, Path directory, Path image, Teardown teardown)
            throws IOException {
        List<Namespace> hosts = List.of(network.add("old-1"), network.add("old-2"), network.add("old-3"));
        StardustCluster cluster = teardown.add(new StardustCluster(
                Files.createDirectory(directory.resolve("old-cluster")), hosts, Version.in(olderCheckout)::node));
        System.out.println("Starting three nodes of the older version");
        cluster.form(image);
        all.put(
                new StardustMigration(
                        cluster, "older Stardust, plain", TargetCache.NOTHING, true, directory.resolve("old")),
                rounds);
    }

    private void addQemu(Map<MigrationSubject, Integer> all, Network network, Path directory, Path image)
            throws IOException {
        List<Namespace> hosts = List.of(network.add("qemu-1"), network.add("qemu-2"));
        PeerMachine machine = PeerMachine.here();
        int fewer = Math.max(1, rounds / VARIANT_SHARE);
        all.put(new QemuMigration("QEMU", directory.resolve("q1"), image, hosts, machine, downtimeMs, false), rounds);
        all.put(
                new QemuMigration("QEMU, idle", directory.resolve("q4"), image, hosts, machine, downtimeMs, false)
                        .idle(),
                rounds);
        all.put(
                new QemuMigration(
                        "QEMU, 300 ms allowed",
                        directory.resolve("q2"),
                        image,
                        hosts,
                        machine,
                        QEMU_DEFAULT_DOWNTIME_MS,
                        false),
                fewer);
        all.put(
                new QemuMigration(
                        "QEMU, multifd zstd", directory.resolve("q3"), image, hosts, machine, downtimeMs, true),
                fewer);
    }
}
