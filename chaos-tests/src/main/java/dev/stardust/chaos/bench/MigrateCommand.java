package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.MigrateBench.Result;
import dev.stardust.chaos.bench.StardustMigration.TargetCache;
import dev.stardust.chaos.net.Network;
import dev.stardust.chaos.net.Network.Namespace;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.ops.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.regex.Pattern;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code stardust bench migrate}, which compares live migration in Stardust and in QEMU. */
@Command(
        name = "migrate",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  sudo ./stardust bench migrate --rounds 10 --peers none",
        description = "Compare live migration in Stardust and in QEMU, with busy and idle guests. Needs root.")
final class MigrateCommand implements Callable<Integer> {
    private static final int VARIANT_SHARE = 5;
    private static final int QEMU_DEFAULT_DOWNTIME_MS = 300;
    private static final String OWN_STATUS = "/proc/self/status";

    @Option(
            names = "--rounds",
            paramLabel = "N",
            defaultValue = "50",
            description = "Run N migrations for each row of the report, and N/5 for the extra QEMU configurations"
                    + " (default: 50).")
    private int rounds;

    @Option(
            names = "--peers",
            paramLabel = "PEERS",
            defaultValue = "qemu",
            description = "Choose what to compare Stardust with: qemu or none (default: qemu).")
    private String peers;

    @Option(names = "--only-peers", description = "Measure only QEMU, and write no report file.", hidden = true)
    private boolean onlyPeers;

    @Option(
            names = "--downtime-ms",
            paramLabel = "MS",
            defaultValue = "20",
            description = "Set QEMU's downtime-limit, in milliseconds (default: 20).")
    private int downtimeMs;

    @Option(
            names = "--rows",
            paramLabel = "REGEX",
            defaultValue = ".",
            description = "Measure only the report rows whose name contains a match for REGEX (default: all).")
    private Pattern rows;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        requirePrerequisites();
        Report report = new Report(
                "bench-migrate",
                "Live migration of a busy VM",
                "./stardust bench migrate --rounds " + rounds + (withQemu() ? "" : " --peers none"),
                System.out);
        report.add(MachineDescription.text() + (withQemu() ? " " + Microvm.version() + "." : ""));
        Map<String, Result> results;
        try (Teardown teardown = new Teardown()) {
            results = new MigrateBench(System.out).run(contenders(teardown));
        }
        report.add(MigrateReport.METHOD);
        report.add(MigrateReport.times(results));
        report.add(MigrateReport.bytes(results));
        if (withQemu()) {
            report.add("QEMU: `" + String.join(" ", PeerMachine.here().words())
                    + "`, max-bandwidth 10 GB/s, downtime-limit " + downtimeMs + " ms unless the row states another.");
        }
        String complaints = MigrateReport.problems(results);
        if (!complaints.isEmpty()) {
            report.add("Problems:\n\n" + complaints);
        }
        if (!onlyPeers) {
            report.write(Report.home());
        }
        // A failure of QEMU is reported, but does not fail the benchmark.
        results.keySet().removeIf(name -> !name.startsWith("Stardust"));
        return MigrateReport.problems(results).isEmpty() ? 0 : ToolException.INTERNAL;
    }

    private boolean withQemu() {
        return peers.equals("qemu");
    }

    private void requirePrerequisites() throws IOException {
        if (!withQemu() && !peers.equals("none")) {
            throw new ParameterException(spec.commandLine(), "--peers must be qemu or none, not '" + peers + "'");
        }
        if (rounds < 1) {
            throw new ParameterException(spec.commandLine(), "--rounds must be at least 1, not " + rounds);
        }
        boolean root =
                Files.readAllLines(Path.of(OWN_STATUS)).stream().anyMatch(l -> l.matches("Uid:\\s+\\d+\\s+0\\s.*"));
        if (!root) {
            throw new ToolException(
                    ToolException.REFUSED,
                    "bench migrate gives each node its own network namespace, which needs root: run it with sudo");
        }
        for (String program : List.of("ip", "nsenter")) {
            if (!External.present(program)) {
                throw new ToolException(
                        ToolException.REFUSED,
                        program + " is not installed. Run 'sudo apt-get install iproute2 util-linux'");
            }
        }

        if (withQemu() && !External.present(Microvm.PROGRAM)) {
            throw new ToolException(
                    ToolException.REFUSED,
                    Microvm.PROGRAM
                            + " is not installed. Run 'sudo apt-get install qemu-system-x86', or skip QEMU with --peers none");
        }
    }

    private Map<MigrationSubject, Integer> contenders(Teardown teardown) throws IOException {
        Path folder = Files.createTempDirectory("sdb-");
        teardown.add(() -> LocalCluster.deleteTree(folder));
        Path image = folder.resolve("image.raw");
        GuestSpec.writeDisk(image);
        Network network = teardown.add(Network.create("sdb", "10.213.0."));
        Map<MigrationSubject, Integer> all = new LinkedHashMap<>();
        if (!onlyPeers) {
            addOurs(all, network, folder, image, teardown);
        }
        if (withQemu()) {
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
        StardustCluster cluster =
                teardown.add(new StardustCluster(Files.createDirectory(folder.resolve("cluster")), hosts));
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
