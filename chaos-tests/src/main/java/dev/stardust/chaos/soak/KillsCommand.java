package dev.stardust.chaos.soak;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.fault.KillPlan;
import dev.stardust.chaos.fault.KillResult;
import dev.stardust.chaos.fault.KillScope;
import dev.stardust.chaos.fault.MigrationKill;
import dev.stardust.chaos.fault.TestCluster;
import dev.stardust.chaos.fault.Victim;
import dev.stardust.chaos.report.MachineDescription;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** Implements {@code stardust soak kills}, which kills nodes during live migrations and checks recovery. */
@Command(
        name = "kills",
        mixinStandardHelpOptions = true,
        footerHeading = "%nExample:%n",
        footer = "  ./stardust soak kills --times 2",
        description = "Kill the source, the target or the leader during live migrations, and check that the"
                + " cluster recovers. Kills both the node process alone and the node with its workers.")
final class KillsCommand implements Callable<Integer> {
    private static final int NODES = 3;

    @Option(
            names = "--times",
            paramLabel = "N",
            defaultValue = "10",
            description = "Repeat each kind of kill N times (default: 10).")
    private int times;

    @Option(
            names = "--seed",
            paramLabel = "SEED",
            description = "Reuse the seed of an earlier run to repeat the timing of its kills (default: random).")
    private Long seed;

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (times < 1) {
            throw new ParameterException(spec.commandLine(), "--times must be at least 1, not " + times);
        }
        long used = seed != null ? seed : System.nanoTime() & 0xffff_ffffL;
        String machine = MachineDescription.text();
        List<KillResult> results = new ArrayList<>();
        try (Teardown teardown = new Teardown()) {
            Path folder = Files.createTempDirectory("stardust-kills-");
            teardown.add(() -> LocalCluster.deleteTree(folder));
            TestCluster cluster = teardown.add(TestCluster.start(folder, NODES, used));
            MigrationKill kills = new MigrationKill(cluster);
            long copyMs = kills.baselineCopyMs("calm");
            Random random = new Random(used);
            for (int turn = 1; turn <= times; turn++) {
                killEverybody(kills, copyMs, random, results);
                // Write the report after each round, so that an interrupted run leaves one.
                report(used, machine, copyMs, turn, results).write(Report.home());
            }
        }
        return results.stream().allMatch(r -> r.wrong().isEmpty()) ? 0 : ToolException.INTERNAL;
    }

    private static void killEverybody(MigrationKill kills, long copyMs, Random random, List<KillResult> results)
            throws IOException, InterruptedException {
        for (Victim victim : Victim.values()) {
            for (KillScope extent : KillScope.values()) {
                KillPlan plan = KillPlan.random("k" + (results.size() + 1), victim, extent, copyMs, random);
                KillResult result = kills.run(plan);
                results.add(result);
                System.out.println(plan + " -> " + result.outcome() + ", settled after " + result.settledMs() + " ms"
                        + (result.wrong().isEmpty() ? "" : ", WRONG: " + result.wrong()));
            }
        }
    }

    private static Report report(long used, String machine, long copyMs, int turns, List<KillResult> results) {
        Report report = new Report(
                "soak-kills",
                "Kills during live migrations",
                "./stardust soak kills --times " + turns + " --seed " + used,
                System.out);
        report.add(machine);
        report.add("Three nodes run on this machine. A VM with 256 MiB fills 128 MiB, rewrites another 32 MiB"
                + " at 60 MiB/s and writes to its disk while it migrates. Without a kill, copying takes " + copyMs
                + " ms. At a random point, the source, the target or the leader is killed with SIGKILL and"
                + " restarted immediately. Two in five kills fall within 60 ms of the pause, around the"
                + " commit. Within 30 s, all nodes must agree on the VM's host, no other host may have a vCPU"
                + " thread or file of the VM, and the VM must not be paused. No sample (one every 5 ms) may"
                + " find two guests inside KVM_RUN. No heartbeat may be missing or repeated, and the guest"
                + " must report no error. A VM may be lost only if no complete copy survived.");
        addResults(report, results);
        return report;
    }

    private static void addResults(Report report, List<KillResult> results) {
        ReportTable table = new ReportTable(
                "killed",
                "times",
                "moved",
                "stayed",
                "taken back",
                "lost unavoidably",
                "settled after, worst",
                "wrong");
        for (Victim victim : Victim.values()) {
            for (KillScope extent : KillScope.values()) {
                List<KillResult> of = results.stream()
                        .filter(r -> r.plan().victim() == victim && r.plan().extent() == extent)
                        .toList();
                table.row(
                        victim.name().toLowerCase(java.util.Locale.ROOT) + ", "
                                + extent.name().toLowerCase(java.util.Locale.ROOT),
                        Integer.toString(of.size()),
                        count(of, "running.* at epoch 2.*"),
                        count(of, "running.* at epoch 1.*"),
                        count(of, "running.* at epoch 3.*"),
                        count(of, "failed.*"),
                        of.stream().mapToLong(KillResult::settledMs).max().orElse(0) + " ms",
                        Long.toString(
                                of.stream().filter(r -> !r.wrong().isEmpty()).count()));
            }
        }
        report.add(table);
        List<String> wrong = results.stream()
                .filter(r -> !r.wrong().isEmpty())
                .map(r -> "- " + r.plan() + ": " + r.outcome() + ": " + String.join("; ", r.wrong()))
                .toList();
        report.add(wrong.isEmpty() ? "All checks passed." : "Wrong:\n\n" + String.join("\n", wrong));
    }

    private static String count(List<KillResult> results, String outcome) {
        return Long.toString(
                results.stream().filter(r -> r.outcome().matches(outcome)).count());
    }
}
