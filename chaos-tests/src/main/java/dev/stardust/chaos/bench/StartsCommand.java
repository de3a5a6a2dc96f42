package dev.stardust.chaos.bench;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench starts}, which measures cached boots beside cold boots and the previous release. */
@Command(
        name = "starts",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench starts --rounds 3",
        description = "Measure how long Debian VMs take until their first exec, in this version and in 0.3, with TLS.")
final class StartsCommand implements Callable<Integer>, Need.Declared {
    private static final int START_MS = 180_000;
    private static final int COMMAND_S = 300;
    private static final int REPLICAS = 8;

    /** Lets the node finish storing a cached boot. */
    private static final int REST_MS = 3_000;

    private static final String VOLUME = "volumes: [{name: data, path: /data}]";
    private static final List<String> ONE = List.of("vm");

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Measure each start N times, after one warm-up round (default: 5).")
    private int rounds = 5;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.GIT);
    }

    @Override
    public Integer call() throws IOException {
        if (rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        Report report = new Report("bench-starts", "Starts", "./stardust bench starts --rounds " + rounds, System.out)
                .add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            Path directory = Files.createTempDirectory("stardust-starts-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            Side older = new Side(Version.released(Version.STOPPED), directory.resolve("a"), teardown);
            Side today = new Side(Version.today(), directory.resolve("b"), teardown);
            for (int round = 0; round <= rounds; round++) {
                for (Side side : round % 2 == 0 ? List.of(older, today) : List.of(today, older)) {
                    side.equalVms();
                }
                today.otherDisks(round);
            }
            report.add("Times are medians of whole commands, each followed by `exec VM true`.")
                    .add(today.againstColdBoots())
                    .add(VersionsCommand.table(older.compared, today.compared));
        }
        report.write(Report.home());
        return 0;
    }

    /** A cluster of one node of one version. */
    private static final class Side {
        private final Version version;
        private final LocalCluster cluster;
        private final Member node;
        private final List<String> cli;
        private final Timings compared = new Timings();
        private final Timings cold = new Timings();
        private final Timings cached = new Timings();

        Side(Version version, Path directory, Teardown teardown) throws IOException {
            this.version = version;
            cluster = teardown.add(new LocalCluster(Files.createDirectory(directory)));
            node = cluster.add("node-1", "127.0.0.1", LocalCluster.freePortBase(1), version::node);
            cluster.form(START_MS);
            ClusterTls.enable(cluster, node);
            cli = ResidentCli.command(version, cluster, directory);
            type("image build debian");
        }

        void equalVms() throws IOException {
            type("prune --boots");
            List<String> replicas =
                    IntStream.rangeClosed(1, REPLICAS).mapToObj(n -> "vm-" + n).toList();
            start(
                    compared,
                    "a first deploy of " + REPLICAS + " equal VMs",
                    deploy("debian", "count: " + REPLICAS),
                    replicas);
            type("deployment rm --force app");
            start(compared, "a cached start", deploy("debian", ""), ONE);
            type("deployment rm --force app");
            start(
                    compared,
                    "a cached deploy of " + REPLICAS + " equal VMs",
                    deploy("debian", "count: " + REPLICAS),
                    replicas);
            rest();
            double pssMib = 0;
            for (String vm : replicas) {
                for (int pid : ProcessTable.inDirectory("qemu-system", node.vmDirectory(vm))) {
                    pssMib += pssMib(pid);
                }
            }
            if (pssMib > 0) {
                compared.add("MiB (not ms) of each of their QEMU processes, as PSS", pssMib / REPLICAS);
            }
            type("deployment rm --force app");
            // Unlike a deploy, this command does not check the guests' commands in either version.
            rest();
            compared.time(REPLICAS + " cached starts with run -d", () -> {
                replicas.forEach(vm -> type("run -d --name " + vm + " debian sleep 100000"));
                replicas.forEach(vm -> type("exec " + vm + " true"));
            });
            type("rm --force " + String.join(" ", replicas));
        }

        /** Starts VMs whose disks no earlier VM had, from their kernel boot and cold. */
        void otherDisks(int round) throws IOException {
            type(deploy("debian", VOLUME)); // Saves the kernel boot, which was pruned.
            if (round == 0) {
                type("commit vm version-0");
            }
            removeWithVolume();
            type(deploy("version-" + round, ""));
            type("exec vm touch /version-" + round);
            type("commit vm version-" + (round + 1));
            type("deployment rm --force app");
            for (Timings into : round % 2 == 0 ? List.of(cold, cached) : List.of(cached, cold)) {
                String boot = "fastBoot: {cachedBootState: " + (into == cached) + "}";
                start(into, "with a volume", deploy("debian", VOLUME + ", " + boot), ONE);
                type("stop vm");
                start(into, "after a restart", "start vm", ONE);
                removeWithVolume();
                start(into, "with a rebuilt image", deploy("version-" + (round + 1), boot), ONE);
                type("deployment rm --force app");
            }
        }

        private void removeWithVolume() {
            type("deployment rm --force app");
            type("volume rm data");
        }

        ReportTable againstColdBoots() {
            ReportTable table = new ReportTable("", "cold, ms", "its spread", "cached, ms", "cached / cold");
            for (String start : cold.names()) {
                table.row(
                        start,
                        cold.cell(start),
                        cold.spread(start),
                        cached.cell(start),
                        Timings.ratio(cached.medianMs(start), cold.medianMs(start)));
            }
            return table;
        }

        private String deploy(String image, String fields) throws IOException {
            Path file = cluster.directory().resolve("app.yaml");
            Files.writeString(
                    file,
                    "{name: app, vms: [{name: vm, image: " + image
                            + ", networks: [{type: nat}], command: [sleep, '100000'], " + fields + "}]}");
            return "deploy " + file;
        }

        private void start(Timings into, String label, String command, List<String> vms) {
            rest();
            double ms = into.time(label, () -> {
                type(command);
                vms.forEach(vm -> type("exec " + vm + " true"));
            });
            System.out.printf(Locale.ROOT, "%s: %s: %.0f ms%n", version.home().getFileName(), label, ms);
        }

        private static void rest() {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(REST_MS));
        }

        private static double pssMib(int pid) throws IOException {
            return Files.readAllLines(Path.of("/proc", Integer.toString(pid), "smaps_rollup")).stream()
                    .filter(line -> line.startsWith("Pss:"))
                    .mapToDouble(line -> Long.parseLong(line.split(" +")[1]) / 1024.0)
                    .sum();
        }

        private void type(String command) {
            External.run(
                    COMMAND_S,
                    Stream.concat(cli.stream(), Stream.of(command.split(" "))).toList());
        }
    }
}
