package dev.stardust.chaos.bench;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.MigrateBench.Result;
import dev.stardust.chaos.bench.StardustMigration.TargetCache;
import dev.stardust.chaos.net.Network;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.demo.LocalCluster;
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
        Path folder = Files.createTempDirectory("sdb-");
        teardown.add(() -> LocalCluster.deleteTree(folder));
        Path image = folder.resolve("image.raw");
        GuestSpec.writeDisk(image);
        Network network = teardown.add(Network.create("sdb", "10.213.0."));
        Map<MigrationSubject, Integer> all = new LinkedHashMap<>();
        if (withStardust) {
            addOurs(all, network, folder, image, teardown);
        }
        if (olderCheckout != null) {
            addOlder(all, network, folder, image, teardown);
        }
        if (withQemu) {
            addQemu(all, network, folder, image);
        }
        all.keySet().removeIf(contender -> !rows.matcher(contender.name()).find());
        // Registered last, so that guests are removed before their nodes and networks.
        all.keySet().forEach(c -> teardown.add(c::removeGuest));
        return all;
    }

    private void addOurs(
            Map<MigrationSubject, Integer> all, Network network, Path folder, Path image, Teardown teardown)
            throws IOException {
        List<Namespace> hosts = List.of(network.add("node-1"), network.add("node-2"), network.add("node-3"));
        StardustCluster cluster = teardown.add(
                new StardustCluster(Files.createDirectory(folder.resolve("cluster")), hosts, UnaryOperator.identity()));
        System.out.println("Starting three nodes, each in its own network namespace");
        cluster.form(image);
        System.out.println("Saving the bases that clones start from");
        cluster.saveBase(true);
        cluster.saveBase(false);
        all.put(
                new StardustMigration(cluster, "Stardust, plain", TargetCache.NOTHING, true, folder.resolve("plain")),
                rounds);
        all.put(
                new StardustMigration(cluster, "Stardust, clone", TargetCache.BASE, true, folder.resolve("clone")),
                rounds);
        all.put(
                new StardustMigration(
                        cluster, "Stardust, way back", TargetCache.OLDER_COPY, true, folder.resolve("back")),
                rounds);
        all.put(
                new StardustMigration(cluster, "Stardust, idle", TargetCache.NOTHING, false, folder.resolve("idle")),
                rounds);
        all.put(
                new StardustMigration(
                        cluster, "Stardust, idle, clone", TargetCache.BASE, false, folder.resolve("idle-clone")),
                rounds);
        all.put(
                new StardustMigration(
                        cluster, "Stardust, idle, back", TargetCache.OLDER_COPY, false, folder.resolve("idle-back")),
                rounds);
    }

    private void addOlder(
            Map<MigrationSubject, Integer> all, Network network, Path folder, Path image, Teardown teardown)
            throws IOException {
        List<Namespace> hosts = List.of(network.add("old-1"), network.add("old-2"), network.add("old-3"));
        StardustCluster cluster = teardown.add(new StardustCluster(
                Files.createDirectory(folder.resolve("old-cluster")), hosts, Version.in(olderCheckout)::node));
        System.out.println("Starting three nodes of the older version");
        cluster.form(image);
        all.put(
                new StardustMigration(
                        cluster, "older Stardust, plain", TargetCache.NOTHING, true, folder.resolve("old")),
                rounds);
    }

    private void addQemu(Map<MigrationSubject, Integer> all, Network network, Path folder, Path image)
            throws IOException {
        List<Namespace> hosts = List.of(network.add("qemu-1"), network.add("qemu-2"));
        PeerMachine machine = PeerMachine.here();
        int fewer = Math.max(1, rounds / VARIANT_SHARE);
        all.put(new QemuMigration("QEMU", folder.resolve("q1"), image, hosts, machine, downtimeMs, false), rounds);
        all.put(
                new QemuMigration("QEMU, idle", folder.resolve("q4"), image, hosts, machine, downtimeMs, false).idle(),
                rounds);
        all.put(
                new QemuMigration(
                        "QEMU, 300 ms allowed",
                        folder.resolve("q2"),
                        image,
                        hosts,
                        machine,
                        QEMU_DEFAULT_DOWNTIME_MS,
                        false),
                fewer);
        all.put(
                new QemuMigration("QEMU, multifd zstd", folder.resolve("q3"), image, hosts, machine, downtimeMs, true),
                fewer);
    }
}
