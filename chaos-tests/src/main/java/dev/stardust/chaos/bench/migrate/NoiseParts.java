package dev.stardust.chaos.bench.migrate;

import dev.stardust.chaos.bench.vmm.BenchPrograms;
import dev.stardust.chaos.linux.ContainerArchive;
import dev.stardust.chaos.net.ShapedLink.Shape;
import dev.stardust.chaos.report.ReportTable;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;

/**
 * Measures the traffic of moves that must send little in relation to their data. The data comes from
 * {@code benchmarks/noise}, so compression cannot help.
 */
final class NoiseParts {
    private static final String IMAGE = "noise";
    private static final int TIMEOUT_MS = 600_000;
    private static final double MAX_SHARE_OF_DISK = 0.02;
    private static final double MAX_SHARE_OF_MEMORY = 1.3;

    /** Slow enough that an emulated guest can write at three times this rate. */
    private static final Shape POST_COPY_LINK = new Shape(100, 0, 0);

    private static final int WRITE_FACTOR = 3;
    private static final int WRITER_MEMORY_MIB = 384;
    private static final int WRITER_DATA_MIB = 256;
    private static final Pattern PASS = Pattern.compile("pass at (\\d+) bytes/s");

    private final LinkedHosts hosts;
    private final LinkedNodes nodes;
    private final Path program;
    private final ReportTable table;

    private NoiseParts(LinkedHosts hosts, boolean tls, ReportTable table) throws IOException {
        this.hosts = hosts;
        this.table = table;
        nodes = new LinkedNodes(hosts, tls);
        program = hosts.directory().resolve("noise");
        BenchPrograms.program("noise", hosts.directory(), "-static");
        Path archive = ContainerArchive.withHostFiles(hosts.directory().resolve(IMAGE + ".tar"), List.of(program));
        nodes.run("image import --name " + IMAGE + " " + archive);
    }

    /** Creates the table to which each part adds a row. */
    static ReportTable table() {
        return new ReportTable("", "data MB", "total s", "wire MB", "wire / data", "goal", "met");
    }

    /** Moves a volume away and back, and measures the return. */
    static void returningVolume(int mib, boolean tls, ReportTable table) throws IOException {
        try (LinkedHosts hosts = LinkedHosts.create(Shape.GIGABIT)) {
            NoiseParts part = new NoiseParts(hosts, tls, table);
            String run = "run --rm --host " + LinkedNodes.FIRST + " -v data:/data " + IMAGE + " " + part.program;
            part.nodes.run("volume create data --size " + (mib + mib / 8 + 256) + "MiB --host " + LinkedNodes.FIRST);
            part.nodes.run(run + " write /data/file " + mib);
            LinkMeter.Cost away = part.measure("volume move data --to " + LinkedNodes.SECOND);
            LinkMeter.Cost back = part.measure("volume move data --to " + LinkedNodes.FIRST);
            part.nodes.run(run + " check /data/file " + mib);
            part.addRow("a volume's first move", mib, away, Double.NaN);
            part.addRow("the unchanged volume returns", mib, back, MAX_SHARE_OF_DISK);
        }
    }

    /** Writes the same file in a VM on each host, and moves one VM after both are stopped and deduplicated. */
    static void deduplicatedDisk(int mib, boolean tls, ReportTable table) throws IOException {
        try (LinkedHosts hosts = LinkedHosts.create(Shape.GIGABIT)) {
            NoiseParts part = new NoiseParts(hosts, tls, table);
            LinkedNodes nodes = part.nodes;
            for (String host : List.of(LinkedNodes.FIRST, LinkedNodes.SECOND)) {
                nodes.run("run -d --name on-" + host + " --host " + host + " " + IMAGE + " sleep 100000");
                nodes.run("exec on-" + host + " -- " + part.program + " write /file " + mib);
                nodes.run("stop on-" + host);
            }
            nodes.awaitDeduplication(((long) mib << 20) / 2);
            String vm = "on-" + LinkedNodes.FIRST;
            LinkMeter.Cost cost = part.measure("migrate " + vm + " --to " + LinkedNodes.SECOND);
            nodes.run("start " + vm);
            nodes.run("exec " + vm + " -- " + part.program + " check /file " + mib);
            part.addRow("a deduplicated disk whose chunks the target has", mib, cost, MAX_SHARE_OF_DISK);
        }
    }

    /** Migrates a guest that rewrites its memory faster than the link can carry it. */
    static void postCopy(boolean tls, ReportTable table) throws IOException {
        try (LinkedHosts hosts = LinkedHosts.create(POST_COPY_LINK)) {
            NoiseParts part = new NoiseParts(hosts, tls, table);
            String vm = "writer";
            part.nodes.run(
                    "run -d --name " + vm + " --memory " + WRITER_MEMORY_MIB + "MiB " + IMAGE + " " + part.program
                            + " churn " + WRITER_DATA_MIB + " " + WRITE_FACTOR * POST_COPY_LINK.bytesPerSecond());
            LinkMeter.awaitQuiet(hosts.link());
            double factor = part.awaitWholePass(vm) / (double) POST_COPY_LINK.bytesPerSecond();
            Move move = part.nodes.migrate(vm, "--post-copy");
            part.awaitWholePass(vm);
            part.addRow(
                    String.format(
                            Locale.ROOT,
                            "post-copy: a guest rewrites %d of its %d MiB at %.1f times the link's rate; paused for %.0f ms",
                            WRITER_DATA_MIB,
                            WRITER_MEMORY_MIB,
                            factor,
                            move.pauseMs()),
                    WRITER_MEMORY_MIB,
                    move.cost(),
                    MAX_SHARE_OF_MEMORY);
        }
    }

    /** Waits until the guest has verified all its pages from now on, and returns its rate in bytes per second. */
    private long awaitWholePass(String vm) throws IOException {
        int wanted = passRates(vm).size() + 2;
        for (long waitedMs = 0; waitedMs < TIMEOUT_MS; waitedMs += 1000) {
            List<Long> rates = passRates(vm);
            if (rates.size() >= wanted) {
                return rates.get(wanted - 1);
            }
            if (!nodes.get("/vms/" + vm).path("state").asText().equals("running")) {
                break;
            }
            LinkMeter.sleep(1000);
        }
        throw new IOException(
                "the guest did not verify its memory. Its last output: " + nodes.run("logs --tail 3 " + vm));
    }

    private List<Long> passRates(String vm) {
        return PASS.matcher(nodes.run("logs " + vm))
                .results()
                .map(pass -> Long.parseLong(pass.group(1)))
                .toList();
    }

    private LinkMeter.Cost measure(String command) throws IOException {
        LinkMeter.awaitQuiet(hosts.link());
        return nodes.measure(command);
    }

    /** @param maxShare NaN for a row without a goal */
    private void addRow(String name, int mib, LinkMeter.Cost cost, double maxShare) {
        long bytes = (long) mib << 20;
        double share = cost.wireBytes() / (double) bytes;
        boolean hasGoal = !Double.isNaN(maxShare);
        table.row(
                name,
                String.format(Locale.ROOT, "%.0f", bytes / 1e6),
                String.format(Locale.ROOT, "%.1f", cost.ms() / 1e3),
                String.format(Locale.ROOT, "%.1f", cost.wireBytes() / 1e6),
                String.format(Locale.ROOT, "%.4f", share),
                hasGoal ? Double.toString(maxShare) : "",
                !hasGoal ? "" : share <= maxShare ? "yes" : "NO");
    }
}
