package dev.stardust.chaos.soak;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.Need;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.InProcessCli;
import dev.stardust.chaos.bench.cluster.ThreeNodes;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.ops.cli.demo.ProcessTable;
import dev.stardust.ops.cli.demo.ProcessTable.Found;
import dev.stardust.vm.state.ClusterSetting;
import dev.stardust.vm.state.ClusterState;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.Stream;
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
        footer = "  ./stardust soak leases --minutes 30 --lease 7 --always-busy",
        description = "Check that no host lease expires and no VM is fenced in an idle three-node cluster. The second"
                + " half of the run keeps all CPUs busy.")
final class LeasesCommand implements Callable<Integer>, Need.Declared {
    private static final int NODES = 3;
    private static final int LOOK_MS = 1_000;
    private static final int SETTLE_MS = 10_000;
    private static final int HOGS = Math.max(2, Runtime.getRuntime().availableProcessors());

    @Option(
            names = "--minutes",
            paramLabel = "N",
            defaultValue = "10",
            description = "Run for N minutes (default: 10).")
    private int minutes;

    @Option(
            names = "--lease",
            paramLabel = "N",
            description = "Set the lease to N seconds, from 7 to 120 (default: 12).")
    private String lease = ClusterSetting.LEASE.in(ClusterState.EMPTY);

    @Option(names = "--always-busy", description = "Keep all CPUs busy during both halves of the run.")
    private boolean alwaysBusy;

    @Spec
    private CommandSpec spec;

    private final LeaseWatch watch = new LeaseWatch(NODES);

    /** A node or worker process whose resource use is measured. */
    private record Watched(String name, int pid) {}

    /** The resource use of a process in one half of the run: CPU in percent of one core, and memory at the end. */
    private record Use(double cpuPercent, long pssKib) {}

    @Override
    public Stream<Need> needs() {
        return Stream.of(Need.QEMU);
    }

    @Override
    public Integer call() throws IOException {
        if (minutes < 1) {
            throw new ParameterException(spec.commandLine(), "--minutes must be at least 1, not " + minutes);
        }
        try {
            var unused = ClusterSetting.LEASE.set(lease);
        } catch (ClusterException e) {
            throw new ParameterException(spec.commandLine(), "--" + e.getMessage(), e);
        }
        String command = "./stardust soak leases --minutes " + minutes + " --lease " + lease
                + (alwaysBusy ? " --always-busy" : "");
        Report report = new Report("soak-leases", "Leases of idle nodes", command, System.out);
        report.add(MachineDescription.text());
        List<String> wrong;
        try (Teardown teardown = new Teardown()) {
            wrong = soak(teardown, report);
        }
        report.write(Report.home());
        return wrong.isEmpty() ? 0 : ToolException.INTERNAL;
    }

    private List<String> soak(Teardown teardown, Report report) throws IOException {
        LocalCluster cluster = ThreeNodes.start(teardown);
        new InProcessCli(cluster, cluster.members().get(0)).run("cluster", "set", "lease", lease);
        startIdleVms(cluster);
        sleep(SETTLE_MS);
        List<Watched> processes = processes(cluster);
        long halfMs = TimeUnit.MINUTES.toMillis(minutes) / 2;
        CpuHog hog = teardown.add(new CpuHog());
        hog.start(alwaysBusy ? HOGS : 0);
        Map<String, Use> idle = watchFor(cluster, processes, halfMs);
        hog.start(alwaysBusy ? 0 : HOGS);
        Map<String, Use> busy = watchFor(cluster, processes, halfMs);
        hog.close();

        report.add("Three nodes with a lease of " + lease + " s form one cluster on this machine, and each runs an"
                + " idle VM (32 MiB) that can fail over. The test runs " + HOGS + " busy loops for "
                + (alwaysBusy ? "all" : "the second half of its") + " " + minutes + " minutes.");
        report.add(uses(idle, busy));
        List<String> wrong = wrong(cluster, processes);
        report.add(
                wrong.isEmpty()
                        ? "No lease expired, and no VM was killed."
                        : "Wrong:\n\n- " + String.join("\n- ", wrong));
        report.add("The host list was requested " + watch.looks() + " times, and " + watch.notAnswered()
                + " requests got no response. " + late(cluster)
                + " lease renewals were not confirmed on the first attempt.");
        return wrong;
    }

    /** Only VMs that can fail over are fenced, so only they are killed by a late renewal. */
    private static void startIdleVms(LocalCluster cluster) {
        ApiClient api = cluster.client(cluster.members().get(0));
        String file = "{name: idle, vms: [{name: vm, count: " + NODES
                + ", memory: 32MiB, restart: always, spread: true, args: rate_mibs=0}]}";
        JsonNode deployed = Jobs.await(api, api.postText("/deployments", file, Map.of()), "deploy", job -> {});
        for (JsonNode vm : deployed.path("vms")) {
            ThreeNodes.awaitProtected(cluster, vm.path("name").asText());
        }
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
        ReportTable table = new ReportTable(
                "", "CPU %, first half", "CPU %, second half", "PSS MiB, first half", "PSS MiB, second half");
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

    private List<String> wrong(LocalCluster cluster, List<Watched> atStart) throws IOException {
        List<String> wrong = new ArrayList<>(watch.seen());
        for (Member member : cluster.members()) {
            LeaseWatch.ended(log(member)).forEach(l -> wrong.add(member.name() + " logged: " + l));
        }
        // A fenced VM is started again, so the mere presence of a worker proves nothing.
        Set<Integer> running = processes(cluster).stream().map(Watched::pid).collect(Collectors.toSet());
        atStart.stream()
                .filter(process -> !running.contains(process.pid()))
                .forEach(process -> wrong.add("the process of " + process.name() + " has exited"));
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
