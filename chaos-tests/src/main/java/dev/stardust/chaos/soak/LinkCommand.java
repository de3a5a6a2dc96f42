package dev.stardust.chaos.soak;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.net.Network;
import dev.stardust.chaos.net.ShapedLink;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.GuestLog;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code stardust soak link}, which checks leases and the bandwidth budget while migrations share a link. */
@Command(
        name = "link",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  sudo ./stardust soak link --fill-mib 1024",
        description = "Migrate four VMs at once over a link of 1 Gbit/s, and back within a bandwidth budget. Check that"
                + " no lease expires and that the budget holds. Needs root.")
final class LinkCommand implements Callable<Integer>, Need.Declared {
    private static final List<String> VMS = List.of("vm-1", "vm-2", "vm-3", "vm-4");
    private static final int TIMEOUT_MS = 300_000;
    private static final int PORT_BASE = 7700;
    private static final int BUDGET_MIBS = 8;

    /** With the budget, less data is enough. */
    private static final int BUDGET_FILL_MIB = 64;

    /** The budget counts neither packet headers nor the last rounds. */
    private static final double BUDGET_TOLERANCE = 1.15;

    @Option(
            names = "--fill-mib",
            paramLabel = "N",
            defaultValue = "512",
            description = "Fill each VM of the first direction with N MiB of random data (default: 512).")
    private int fillMib;

    @Spec
    private CommandSpec spec;

    private final LeaseWatch watch = new LeaseWatch(2);
    private final List<String> wrong = new ArrayList<>();
    private final ReportTable table = new ReportTable("budget", "MiB on the link", "seconds", "MiB/s");
    private LocalCluster cluster;
    private ShapedLink link;

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.QEMU, Need.NAMESPACES);
    }

    @Override
    public Integer call() throws IOException {
        if (fillMib < 32 || fillMib > 2048) {
            throw new ParameterException(spec.commandLine(), "--fill-mib must be from 32 to 2048, not " + fillMib);
        }
        Report report = new Report(
                "soak-link", "Four migrations on one link", "./stardust soak link --fill-mib " + fillMib, System.out);
        report.add(MachineDescription.text());
        try (Teardown teardown = new Teardown()) {
            soak(teardown, report);
        }
        report.write(Report.home());
        return wrong.isEmpty() ? 0 : ToolException.INTERNAL;
    }

    private void soak(Teardown teardown, Report report) throws IOException {
        Path directory = Files.createTempDirectory("stardust-link-");
        teardown.add(() -> LocalCluster.deleteTree(directory));
        link = teardown.add(ShapedLink.create("sdlink", "10.213.10.", ShapedLink.Shape.GIGABIT));
        cluster = teardown.add(
                new LocalCluster(directory, List.of("--memory-mib", "16384", "--downtime-limit-ms", "8000")));
        Member free = cluster.add("free", link.first().address(), PORT_BASE, link.first()::wrap);
        Member limited = cluster.add("limited", link.second().address(), PORT_BASE, command -> {
            List<String> withBudget = new ArrayList<>(List.of("env", "STARDUST_BANDWIDTH_MIBS=" + BUDGET_MIBS));
            withBudget.addAll(command);
            return link.second().wrap(withBudget);
        });
        cluster.form(TIMEOUT_MS);
        startVms(free, fillMib);

        moveAll(link.first(), limited, fillMib, "none");
        // Otherwise the first host would reuse the memory that the VMs have left there.
        VMS.forEach(vm -> cluster.client(limited).delete("/vms/" + vm + "?force=true"));
        startVms(limited, BUDGET_FILL_MIB);
        double mibs = moveAll(link.second(), free, BUDGET_FILL_MIB, BUDGET_MIBS + " MiB/s");
        if (mibs > BUDGET_MIBS * BUDGET_TOLERANCE) {
            wrong.add(
                    String.format(Locale.ROOT, "a host with a budget of %d MiB/s sent %.1f MiB/s", BUDGET_MIBS, mibs));
        }

        long late = 0;
        for (Member member : cluster.members()) {
            List<String> log = Files.readAllLines(member.data().resolve("node.log"), StandardCharsets.ISO_8859_1);
            LeaseWatch.ended(log).forEach(line -> wrong.add(member.name() + " logged: " + line));
            late += LeaseWatch.late(log);
        }
        wrong.addAll(watch.seen());
        report.add("Four VMs with random data migrate at once over a link of 1 Gbit/s, which carries 119 MiB/s.");
        report.add(table);
        report.add(
                wrong.isEmpty()
                        ? "No lease expired, and the budget held."
                        : "Wrong:\n\n- " + String.join("\n- ", wrong));
        report.add(late + " lease renewals were not confirmed on the first attempt.");
    }

    private void startVms(Member host, int dataMib) {
        for (String vm : VMS) {
            // Different seeds, so that no host can reuse pages.
            String args = "rate_mibs=0 random_pct=100 check_s=60 fill_mib=" + dataMib + " seed="
                    + ((host.name() + vm).hashCode() & 0xffff);
            Map<String, String> request =
                    Map.of("name", vm, "memory", (dataMib + 32) + "MiB", "args", args, "host", host.name());
            await(host, cluster.client(host).post("/vms", request), vm);
        }
        VMS.forEach(vm -> awaitHeartbeat(host, vm));
    }

    /** Returns the rate at which the source sent, in MiB/s. */
    private double moveAll(Network.Namespace source, Member target, int dataMib, String budget) {
        long bytesBefore = link.sentBytes(source);
        long startNs = System.nanoTime();
        List<JsonNode> jobs = VMS.stream()
                .map(vm -> cluster.client(target).post("/vms/" + vm + "/migrate", Map.of("to", target.name())))
                .toList();
        for (int i = 0; i < VMS.size(); i++) {
            await(target, jobs.get(i), VMS.get(i));
        }
        double mib = (link.sentBytes(source) - bytesBefore) / (double) (1 << 20);
        double seconds = (System.nanoTime() - startNs) / 1e9;
        table.row(
                budget,
                String.format(Locale.ROOT, "%.0f", mib),
                String.format(Locale.ROOT, "%.1f", seconds),
                String.format(Locale.ROOT, "%.1f", mib / seconds));
        if (mib < VMS.size() * dataMib) {
            wrong.add("only " + (long) mib + " MiB crossed the link, which is less than the guests' data");
        }
        for (String vm : VMS) {
            awaitHeartbeat(target, vm);
            GuestLog.read(target.serialLog(vm)).complaints().forEach(line -> wrong.add(vm + " printed: " + line));
        }
        for (Member member : cluster.members()) {
            watch.addResponse(member.name(), cluster.client(member).get("/nodes"));
        }
        return mib / seconds;
    }

    private void await(Member host, JsonNode job, String vm) {
        Jobs.await(cluster.client(host), job, vm, state -> {});
    }

    private static void awaitHeartbeat(Member host, String vm) {
        long before = lastHeartbeat(host, vm);
        LocalCluster.await(vm + " prints a heartbeat", TIMEOUT_MS, () -> lastHeartbeat(host, vm) > before);
    }

    private static long lastHeartbeat(Member host, String vm) {
        return GuestLog.read(host.serialLog(vm))
                .last()
                .map(GuestLog.Heartbeat::n)
                .orElse(0L);
    }
}
