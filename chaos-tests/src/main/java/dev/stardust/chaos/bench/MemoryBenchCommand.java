package dev.stardust.chaos.bench;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.resource.Memories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench memory}, which compares VMs with and without persistent memory. */
@Command(
        name = "memory",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench memory --from ../stardust-old",
        description =
                "Measure persistent memory: a warm restart of memcached, reboots, the size of a save, and access times.")
final class MemoryBenchCommand implements Callable<Integer>, Need.Declared {
    private static final int START_MS = 180_000;
    private static final int RAM_MIB = 256;
    private static final int ACCESS_MIB = 64;
    private static final int ACCESS_ROUNDS = 12;
    private static final String WARM = "ready until old keys are served / refill";
    private static final String REBOOT_AIM = "aim: 1.10";

    @Option(names = "--mb", paramLabel = "N", description = "Keep N MB of data, from 4 to 1000 (default: 200).")
    private int mb = 200;

    @Option(
            names = "--rounds",
            paramLabel = "N",
            description = "Measure each reboot N times, after one warm-up round (default: 3).")
    private int rounds = 3;

    @Option(
            names = "--from",
            paramLabel = "DIRECTORY",
            description =
                    "Also compare VMs without persistent memory with the older, built checkout in this directory, as 'bench versions' does.")
    private Path from;

    private final Timings persistent = new Timings();
    private final Timings baseline = new Timings();
    private final ReportTable table =
            new ReportTable("medians", "persistent, ms", "baseline, ms", "its spread", "ratio", "at most");
    private LocalCluster cluster;
    private Member node;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.LINUX, Need.MEMCACHED);
    }

    @Override
    public Integer call() throws IOException {
        if (rounds < 1 || mb < 4 || mb > 1000) {
            throw new ToolException(
                    ToolException.USAGE, "--rounds must be at least 1, and --mb must be between 4 and 1000");
        }
        if (from != null && !Files.exists(from.resolve("ops/target/classpath"))) {
            throw new ToolException(
                    ToolException.USAGE, from + " is not a built checkout: run './stardust build' there");
        }
        Report report = new Report(
                        "bench-memory",
                        "Persistent memory",
                        "./stardust bench memory --mb " + mb + " --rounds " + rounds
                                + (from == null ? "" : " --from " + from),
                        System.out)
                .add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            Path directory = Files.createTempDirectory("stardust-memory-");
            teardown.add(() -> LocalCluster.deleteTree(directory));
            cluster = teardown.add(new LocalCluster(directory, List.of("--fast-boot", "off")));
            node = cluster.add(1, LocalCluster.freePortBase(2));
            cluster.form(START_MS);
            Path root = MemoryExamples.root(directory.resolve("root"));
            MemoryExamples.compile("benchmarks/access/access.c", root.resolve("bin/access"));
            stardust("image", "build", "busybox"); // Also imports the default kernel.
            stardust("image", "import", "--boot", "--name", "memcached", root.toString());
            measureMemcached(report);
            measureCounter(report);
            measureAccess();
        }
        report.add(table)
                .add(
                        "A reboot lasts from `reboot` in the guest until the guest is ready. Its baseline is a VM that has ordinary RAM in place of the persistent memory. The refill is one pipelined connection from the host, and excludes the start of memcached. Accesses cover "
                                + ACCESS_MIB + " MiB of a region and of ordinary memory in one process.");
        if (from == null) {
            report.add(
                    "VMs without persistent memory were not compared with an older version: add `--from DIRECTORY`.");
        } else {
            VersionsCommand.compare(from, rounds, report.add("## VMs without persistent memory"));
        }
        report.write(Report.home());
        return 0;
    }

    private void measureMemcached(Report report) throws IOException {
        int items = mb * 1_000_000 / MemcachedClient.VALUE_BYTES;
        // Item headers and rounding add almost a fifth, and memcached preallocates 1 MiB for each of 39 size classes.
        int cacheMib = mb * 6 / 5 + 42;
        MemcachedClient warm = new MemcachedClient(node.portBase() + 10, items);
        MemcachedClient cold = new MemcachedClient(node.portBase() + 11, items);
        deploy(MemoryExamples.deployment(warm.port(), cacheMib));
        deploy(MemoryExamples.deployment(cold.port(), cacheMib)
                .replace("name: cache", "name: cold")
                .replace(" -e /run/persistent/cache", "")
                .replaceFirst(" *persistentMemory:.*\n", "")
                .replaceFirst(" memory: .*", " memory: " + (RAM_MIB + cacheMib)));
        warm.awaitServing();
        cold.awaitServing();
        warm.fill();
        String reboot = "reboot, memcached";
        for (int round = 0; round <= rounds; round++) {
            persistent.time(reboot, () -> reboot("cache"));
            persistent.time(WARM, warm::awaitServing);
            baseline.time(reboot, () -> reboot("cold"));
            cold.awaitServing();
            baseline.time(WARM, cold::fill);
        }
        int intact = warm.countIntact();
        if (intact != items) {
            throw new ToolException(
                    ToolException.INTERNAL, "only " + intact + " of " + items + " keys survived the reboots");
        }
        report.add("memcached on "
                + cluster.client(node).get("/vms/cache").path("hypervisor").asText() + ": all " + items
                + " keys have their values of " + MemcachedClient.VALUE_BYTES + " bytes after " + (rounds + 1)
                + " reboots. The last reboot wrote " + Sizes.format(shutdownBytes("cache")) + ".");
        row(WARM, "0.33");
        row(reboot, REBOOT_AIM);
        stardust("rm", "--force", "cache", "cold");
    }

    private void measureCounter(Report report) {
        int mib = mb * 1_000_000 / (1 << 20);
        startIdle("plain", "--memory=" + (RAM_MIB + mib));
        startIdle("counter", "--persistent-memory=" + MemoryExamples.setting(mib));
        String empty = "reboot, empty regions";
        for (int round = 0; round <= rounds; round++) {
            compareReboots(empty);
        }
        String changed = "reboot, 1% of the pages changed";
        long mostBytes = 0;
        for (int round = 0; round <= rounds; round++) {
            String printed = stardust("exec", "counter", "counter", Integer.toString(mib))
                    .strip();
            if (!printed.equals("run " + (round + 1))) {
                throw new ToolException(
                        ToolException.INTERNAL, "the counter lost its region: it printed '" + printed + "'");
            }
            compareReboots(changed);
            // The first run fills the whole region.
            mostBytes = round == 0 ? 0 : Math.max(mostBytes, shutdownBytes("counter"));
        }
        report.add("C example: after 1% of " + mib + " MiB changed, a reboot wrote up to " + Sizes.format(mostBytes)
                + ", which is " + Timings.ratio(100.0 * mostBytes, mib << 20) + "% of the data (limit: 2%).");
        row(changed, REBOOT_AIM);
        row(empty, REBOOT_AIM);
        stardust("rm", "--force", "plain", "counter");
    }

    private void compareReboots(String what) {
        persistent.time(what, () -> reboot("counter"));
        baseline.time(what, () -> reboot("plain"));
    }

    private void measureAccess() {
        startIdle("access", "--persistent-memory=" + MemoryExamples.setting(ACCESS_MIB));
        Set<String> patterns = new LinkedHashSet<>();
        stardust("exec", "access", "access", Integer.toString(ACCESS_MIB), Integer.toString(ACCESS_ROUNDS))
                .lines()
                .forEach(line -> {
                    String[] fields = line.split(",", -1);
                    patterns.add(fields[0]);
                    baseline.add(fields[0], Double.parseDouble(fields[1]));
                    persistent.add(fields[0], Double.parseDouble(fields[2]));
                });
        patterns.forEach(pattern -> row(pattern, "1.10"));
    }

    private void row(String what, String limit) {
        table.row(
                what,
                persistent.cell(what),
                baseline.cell(what),
                baseline.spread(what),
                Timings.ratio(persistent.medianMs(what), baseline.medianMs(what)),
                limit);
    }

    private void deploy(String file) throws IOException {
        stardust(
                "deploy",
                Files.writeString(cluster.directory().resolve("deployment.yaml"), file)
                        .toString());
    }

    private void startIdle(String vm, String memoryOption) {
        stardust("run", "-d", "--name", vm, memoryOption, "memcached", "sleep", "1000000");
        stardust("exec", vm, "sleep", "0");
    }

    private void reboot(String vm) {
        MemoryExamples.reboot(cluster.client(node), vm, () -> stardust("exec", "-d", "-u", "root", vm, "reboot"));
    }

    private long shutdownBytes(String vm) {
        return cluster.client(node).ask(Memories.SHOW, null, vm).shutdownBytes();
    }

    private String stardust(String... arguments) {
        return new InProcessCli(cluster, node).run(arguments);
    }
}
