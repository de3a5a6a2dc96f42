package dev.stardust.chaos.soak;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.cli.Jobs;
import dev.stardust.ops.demo.GuestLog;
import dev.stardust.ops.demo.LocalCluster;
import dev.stardust.ops.demo.LocalCluster.Member;
import dev.stardust.ops.demo.ProcessTable;
import dev.stardust.ops.demo.ProcessTable.Found;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code stardust soak leases}, which checks that healthy hosts never lose their leases. */
@Command(
        name = "leases",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak leases --minutes 30",
        description = "Check that no host lease expires in an idle three-node cluster. The second half of the run"
                + " adds CPU load.")
final class LeasesCommand implements Callable<Integer> {
    private static final int NODES = 3;
    private static final int START_TIMEOUT_MS = 180_000;
    private static final int LOOK_MS = 1_000;
    private static final int SETTLE_MS = 10_000;
    private static final int HOGS = 2;

    @Option(
            names = "--minutes",
            paramLabel = "N",
            defaultValue = "10",
            description = "Run for N minutes (default: 10).")
    private int minutes;

    @Spec
    private CommandSpec spec;

    private final LeaseWatch watch = new LeaseWatch(NODES);

    /** A node or worker process whose resource use is measured. */
    private record Watched(String name, int pid) {}

    /** The resource use of a process in one half of the run: CPU in percent of one core, and memory at the end. */
    private record Use(double cpuPercent, long pssKib) {}

    @Override
    public Integer call() throws IOException {
        if (minutes < 1) {
            throw new ParameterException(spec.commandLine(), "--minutes must be at least 1, not " + minutes);
        }
        Report report = new Report(
                "soak-leases", "Leases of idle nodes", "./stardust soak leases --minutes " + minutes, System.out);
        report.add(MachineDescription.text());
        List<String> wrong;
        try (Teardown teardown = new Teardown()) {
            wrong = soak(teardown, report);
        }
        report.write(Report.home());
        return wrong.isEmpty() ? 0 : ToolException.INTERNAL;
    }

    private List<String> soak(Teardown teardown, Report report) throws IOException {
        Path folder = Files.createTempDirectory("stardust-leases-");
        teardown.add(() -> LocalCluster.deleteTree(folder));
        LocalCluster cluster = teardown.add(new LocalCluster(folder));
        int portBase = LocalCluster.freePortBase(NODES);
        for (int n = 1; n <= NODES; n++) {
            cluster.add(n, portBase);
        }
        cluster.form(START_TIMEOUT_MS);
        for (Member member : cluster.members()) {
            startIdleVm(cluster, member);
        }
        sleep(SETTLE_MS);
        List<Watched> processes = processes(cluster);
        long halfMs = TimeUnit.MINUTES.toMillis(minutes) / 2;
        Map<String, Use> idle = watchFor(cluster, processes, halfMs);
        CpuHog hog = teardown.add(new CpuHog());
        hog.start(HOGS);
        Map<String, Use> busy = watchFor(cluster, processes, halfMs);
        hog.close();

        report.add("Three nodes form one cluster on this machine, and each runs an idle VM (32 MiB) in a"
                + " worker. The test adds no load for the first " + minutes / 2.0 + " minutes. For the other "
                + minutes / 2.0 + " minutes, it runs " + HOGS + " busy loops.");
        report.add(uses(idle, busy));
        List<String> wrong = wrong(cluster);
        report.add(wrong.isEmpty() ? "No lease expired." : "Wrong:\n\n- " + String.join("\n- ", wrong));
        report.add("The host list was requested " + watch.looks() + " times, and " + watch.notAnswered()
                + " requests got no response. " + late(cluster)
                + " lease renewals were not confirmed on the first attempt.");
        return wrong;
    }

    private static void startIdleVm(LocalCluster cluster, Member member) {
        String vm = "idle-" + member.name();
        var api = cluster.client(member);
        Jobs.await(
                api,
                api.post("/vms", Map.of("name", vm, "memory", "32MiB", "args", "rate_mibs=0", "host", member.name())),
                vm,
                state -> {});
        LocalCluster.await(vm + " prints a heartbeat", START_TIMEOUT_MS, () -> GuestLog.read(member.serialLog(vm))
                .last()
                .isPresent());
    }

    private static List<Watched> processes(LocalCluster cluster) {
        List<Watched> all = new ArrayList<>();
        for (Member member : cluster.members()) {
            for (Found p : LocalCluster.nodeProcesses(member)) {
                all.add(new Watched(member.name(), p.pid()));
            }
            int number = 0;
            for (Found p : LocalCluster.workerProcesses(member)) {
                all.add(new Watched(member.name() + " worker " + ++number, p.pid()));
            }
        }
        return all;
    }

    private Map<String, Use> watchFor(LocalCluster cluster, List<Watched> processes, long ms) {
        Map<String, Long> before = new LinkedHashMap<>();
        processes.forEach(p -> before.put(p.name(), ProcessTable.cpuMs(p.pid())));
        long start = System.nanoTime();
        for (int i = 0; System.nanoTime() - start < TimeUnit.MILLISECONDS.toNanos(ms); i++) {
            Member asked = cluster.members().get(i % NODES);
            try {
                watch.addResponse(asked.name(), cluster.client(asked).get("/nodes"));
            } catch (RuntimeException e) {
                // This test checks leases, not the API, so a node that is too busy to respond is only counted.
                watch.unanswered();
            }
            sleep(LOOK_MS);
        }
        double passedMs = (System.nanoTime() - start) / 1e6;
        Map<String, Use> uses = new LinkedHashMap<>();
        processes.forEach(p -> uses.put(
                p.name(),
                new Use(
                        (ProcessTable.cpuMs(p.pid()) - before.get(p.name())) * 100 / passedMs,
                        ProcessUse.pssKib(p.pid()))));
        return uses;
    }

    private static ReportTable uses(Map<String, Use> idle, Map<String, Use> busy) {
        ReportTable table = new ReportTable("", "CPU idle %", "CPU busy %", "PSS MiB idle", "PSS MiB busy");
        idle.forEach((name, i) -> {
            Use b = busy.get(name);
            table.row(
                    name,
                    String.format(Locale.ROOT, "%.1f", i.cpuPercent()),
                    String.format(Locale.ROOT, "%.1f", b.cpuPercent()),
                    String.format(Locale.ROOT, "%.0f", i.pssKib() / 1024.0),
                    String.format(Locale.ROOT, "%.0f", b.pssKib() / 1024.0));
        });
        return table;
    }

    private List<String> wrong(LocalCluster cluster) throws IOException {
        List<String> wrong = new ArrayList<>(watch.seen());
        for (Member member : cluster.members()) {
            LeaseWatch.ended(log(member)).forEach(l -> wrong.add(member.name() + " logged: " + l));
            if (LocalCluster.nodeProcesses(member).size() != 1
                    || LocalCluster.workerProcesses(member).isEmpty()) {
                wrong.add("the node process or the worker of " + member.name() + " has exited");
            }
        }
        return wrong;
    }

    private static long late(LocalCluster cluster) throws IOException {
        long late = 0;
        for (Member member : cluster.members()) {
            late += LeaseWatch.late(log(member));
        }
        return late;
    }

    private static List<String> log(Member member) throws IOException {
        return Files.readAllLines(member.data().resolve("node.log"), StandardCharsets.ISO_8859_1);
    }

    private static void sleep(int ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException("interrupted", e);
        }
    }
}
