package dev.stardust.chaos.bench.dashboard;

import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.browser.Browser;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.ops.resource.Dashboard;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** Implements {@code stardust bench dashboard}. */
@Command(
        name = "dashboard",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust bench dashboard --screenshot map.png",
        description = "Measure the dashboard in Chromium, on a real node with 50 simulated hosts and 5,000 VMs.")
public final class DashboardCommand implements Callable<Integer>, Need.Declared {
    private static final int HOSTS = 50;
    private static final int VMS = 5_000;
    private static final int CHANGE_INTERVAL_S = 2;
    private static final int MAP_LIMIT_MS = 2_000;
    private static final int CHANGE_LIMIT_MS = 1_000;
    private static final int CPU_LIMIT_PERCENT = 5;
    private static final int SIZE_LIMIT_KB = 400;

    /** The node notices a closed event stream only when it next writes to it. */
    private static final int CLOSING_S = 10;

    @Option(names = "--rounds", paramLabel = "N", description = "Open the page N times after the warm-up (default: 9).")
    private int rounds = 9;

    @Option(
            names = "--seconds",
            paramLabel = "S",
            description =
                    "Warm up for S seconds, then measure for S seconds each with and without a page (default: 60).")
    private int seconds = 60;

    @Option(names = "--screenshot", paramLabel = "FILE", description = "Save the map as a PNG file.")
    private Path screenshot;

    private final SplittableRandom random = new SplittableRandom(1);

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.BROWSER);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        checkOptions();
        String command = "./stardust bench dashboard --rounds " + rounds + " --seconds " + seconds;
        Report report = new Report("bench-dashboard", "Dashboard", command, System.out).add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            LargeCluster cluster = new LargeCluster(teardown);
            Browser browser = teardown.add(new Browser(cluster.address()));
            cluster.populate(HOSTS, VMS);
            report.add("One real node is the leader and only voter. " + HOSTS + " simulated hosts in "
                    + LargeCluster.ZONES
                    + " zones report " + VMS + " VMs without guests. They respond over Artery and HTTP. They share one"
                    + " Raft listener, and take no part in Pekko's gossip. No connection uses TLS.");
            measure(cluster, new DashboardPage(browser, cluster, VMS), report);
        }
        report.write(Report.home());
        return 0;
    }

    private void checkOptions() {
        if (rounds < 1) {
            throw new ToolException(ToolException.USAGE, "--rounds must be at least 1, not " + rounds);
        }
        if (seconds < CHANGE_INTERVAL_S) {
            throw new ToolException(
                    ToolException.USAGE, "--seconds must be at least " + CHANGE_INTERVAL_S + ", not " + seconds);
        }
        if (screenshot != null
                && (Files.isDirectory(screenshot)
                        || !Files.isDirectory(screenshot.toAbsolutePath().getParent()))) {
            throw new ToolException(
                    ToolException.USAGE,
                    "cannot save the screenshot as " + screenshot + ": name a file in an existing directory");
        }
    }

    private void measure(LargeCluster cluster, DashboardPage page, Report report)
            throws IOException, InterruptedException {
        double firstMs = page.open();
        changeVms(cluster, seconds, page::toggle);

        List<Double> changesMs = new ArrayList<>();
        double withPage = changeVms(cluster, seconds, (host, vm) -> changesMs.add(page.toggle(host, vm)));
        page.leave();
        changeVms(cluster, CLOSING_S, HostSimulator::toggle);
        double withoutPage = changeVms(cluster, seconds, HostSimulator::toggle);

        List<Double> opensMs = new ArrayList<>();
        for (int round = 0; round < rounds; round++) {
            opensMs.add(page.open());
        }
        cluster.requireHealthy();
        if (screenshot != null) {
            Files.write(screenshot, page.screenshot());
        }
        Map<String, Long> files =
                page.fileSizes(cluster.hosts().get(0).vmNames().get(0));

        ReportTable table = new ReportTable("measurement", "result", "limit", "within the limit");
        addTime(table, "the map shows all VMs: first page of a new node and browser", firstMs, MAP_LIMIT_MS);
        addTimes(table, "the map shows all VMs", Summary.of(opensMs), MAP_LIMIT_MS);
        addTimes(table, "a change shows", Summary.of(changesMs), CHANGE_LIMIT_MS);
        table.row("the node's CPU use with an open page", percent(withPage), "", "");
        table.row("the node's CPU use without a page", percent(withoutPage), "", "");
        double cost = withPage - withoutPage;
        table.row(
                "the cost of an open page",
                percent(cost),
                percent(CPU_LIMIT_PERCENT),
                verdict(cost < CPU_LIMIT_PERCENT));
        double kb = files.values().stream().mapToLong(Long::longValue).sum() / 1e3;
        table.row(
                "the compressed page with the terminal",
                Math.round(kb) + " KB",
                SIZE_LIMIT_KB + " KB",
                verdict(kb <= SIZE_LIMIT_KB));
        report.add(table);

        ReportTable sizes = new ReportTable("file", "compressed bytes");
        files.forEach((file, bytes) -> sizes.row(file, bytes.toString()));
        report.add(sizes);
        // A request that the simulated hosts ignore would show here.
        report.add("The page lists these problems: "
                + Stream.of(cluster.api().ask(Dashboard.PROBLEMS, null))
                        .map(problem -> problem.message())
                        .toList());
    }

    /** Changes random VMs for this time, and returns the node's CPU use meanwhile, in percent of one core. */
    private double changeVms(LargeCluster cluster, int durationS, BiConsumer<HostSimulator, String> change)
            throws InterruptedException {
        long intervalNs = TimeUnit.SECONDS.toNanos(CHANGE_INTERVAL_S);
        Duration before = cluster.nodeCpuTime();
        long startNs = System.nanoTime();
        for (int i = 0; i < durationS / CHANGE_INTERVAL_S; i++) {
            // The random delay keeps the changes out of step with the timers of the node and the page.
            sleepUntil(startNs + i * intervalNs + random.nextLong(intervalNs / 2));
            HostSimulator host = cluster.hosts().get(random.nextInt(HOSTS));
            List<String> vms = host.vmNames();
            change.accept(host, vms.get(random.nextInt(vms.size())));
        }
        sleepUntil(startNs + TimeUnit.SECONDS.toNanos(durationS));
        double percent = 100.0 * cluster.nodeCpuTime().minus(before).toNanos() / (System.nanoTime() - startNs);
        cluster.requireHealthy();
        return percent;
    }

    private static void sleepUntil(long timeNs) throws InterruptedException {
        TimeUnit.NANOSECONDS.sleep(timeNs - System.nanoTime());
    }

    private static void addTimes(ReportTable table, String what, Summary ms, int limitMs) {
        addTime(table, what + ": median of " + ms.count(), ms.median(), limitMs);
        addTime(table, what + ": worst of " + ms.count(), ms.worst(), limitMs);
    }

    private static void addTime(ReportTable table, String what, double ms, int limitMs) {
        table.row(what, Math.round(ms) + " ms", limitMs + " ms", verdict(ms <= limitMs));
    }

    private static String percent(double ofCore) {
        return String.format(Locale.ROOT, "%.1f%% of a core", ofCore);
    }

    private static String verdict(boolean isMet) {
        return isMet ? "yes" : "NO";
    }
}
