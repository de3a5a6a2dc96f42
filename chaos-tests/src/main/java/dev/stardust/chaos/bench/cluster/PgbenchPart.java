package dev.stardust.chaos.bench.cluster;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.bench.migrate.GuestImage;
import dev.stardust.chaos.lab.LabCache;
import dev.stardust.chaos.lab.LabLinux;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Compares PostgreSQL's transaction rate on a replicated root disk with that on a local one. */
public final class PgbenchPart {
    private static final int CLIENTS = 8;

    /** At least the number of clients, or they would queue for the rows of one small table. */
    private static final int SCALE = 10;

    /** The image's text is not used here. */
    private static final int TEXT_MIB = 1;

    private static final String IMAGE = "databases";

    /** Each VM is named after its durability. */
    private static final List<String> VMS = List.of("local", "replicated");

    private static final Pattern RATE = Pattern.compile("^tps = ([0-9.]+)", Pattern.MULTILINE);
    private static final String SERVE = "gosu postgres initdb --no-sync --auth=trust /data && sync"
            + " && exec gosu postgres postgres -D /data -k /tmp";

    private final LocalCluster cluster;
    private final InProcessCli cli;

    private PgbenchPart(LocalCluster cluster) {
        this.cluster = cluster;
        cli = new InProcessCli(cluster, cluster.members().get(0));
    }

    public static void measure(int rounds, int seconds, Report report) throws IOException {
        GuestImage image = GuestImage.prepare(TEXT_MIB);
        try (Teardown teardown = new Teardown()) {
            PgbenchPart part = new PgbenchPart(ThreeNodes.start(teardown));
            part.importImage(image);
            VMS.forEach(part::startDatabase);
            VMS.forEach(part::fillDatabase);
            part.compare(rounds, seconds, report);
        }
    }

    private void importImage(GuestImage image) throws IOException {
        LabLinux linux = LabLinux.prepare(LabCache.ofUser());
        String modules = linux.copyUsedModules(cluster.directory()).toString();
        cli.run(
                "kernel",
                "import",
                "--name",
                "debian",
                "--modules",
                modules,
                linux.bzImage().toString());
        cli.run("image", "import", "--boot", "--name", IMAGE, image.disk().toString());
    }

    private void startDatabase(String vm) {
        List<String> run =
                new ArrayList<>(List.of("run", "-d", "--name", vm, "--restart", "on-failure", "--durability", vm));
        run.addAll(List.of("--host", cli.node().name(), "--memory", "768MiB", IMAGE, "sh", "-c", SERVE));
        cli.run(run.toArray(String[]::new));
    }

    private void fillDatabase(String vm) {
        shell(vm, "timeout 600 sh -c 'until pg_isready -q -h /tmp -U postgres; do sleep 1; done'");
        shell(
                vm,
                "PGDATABASE=postgres pgbench -h /tmp -U postgres -i -I dtGvp -s " + SCALE
                        + " && psql -h /tmp -U postgres -c checkpoint");
    }

    private void compare(int rounds, int seconds, Report report) {
        String hypervisor =
                cluster.client(cli.node()).get("/vms/local").path("hypervisor").asText();
        report.add("Three nodes share this machine's CPUs and disk, and are connected by loopback. Two Linux guests on "
                + hypervisor + " each run Debian's PostgreSQL with default settings on their root disk. In turns, each"
                + " guest runs pgbench with " + CLIENTS + " clients at scale " + SCALE + " for " + seconds
                + " s. One warm-up round is not counted.");
        VMS.forEach(vm -> pgbench(vm, seconds));
        ReportTable table = new ReportTable("round", "local, transactions/s", "replicated, transactions/s");
        List<Double> local = new ArrayList<>();
        List<Double> replicated = new ArrayList<>();
        for (int round = 0; round < rounds; round++) {
            local.add(pgbench("local", seconds));
            replicated.add(pgbench("replicated", seconds));
            table.row(
                    Integer.toString(round + 1),
                    String.format(Locale.ROOT, "%.0f", local.get(round)),
                    String.format(Locale.ROOT, "%.0f", replicated.get(round)));
        }
        report.add(table)
                .add(String.format(
                        Locale.ROOT,
                        "The median rate on the replicated disk is %.0f%% of that on the local disk.",
                        100
                                * Summary.of(replicated).median()
                                / Summary.of(local).median()));
    }

    private double pgbench(String vm, int seconds) {
        return rateIn(shell(vm, "PGDATABASE=postgres pgbench -h /tmp -U postgres -c " + CLIENTS + " -T " + seconds));
    }

    /** Returns the transactions a second in the output of pgbench. */
    public static double rateIn(String output) {
        Matcher rate = RATE.matcher(output);
        ToolException.require(rate.find(), "pgbench printed no transaction rate: " + output);
        return Double.parseDouble(rate.group(1));
    }

    private String shell(String vm, String script) {
        return cli.run("exec", vm, "sh", "-c", script);
    }
}
