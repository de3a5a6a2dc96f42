package dev.stardust.chaos.bench.cluster;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.MemoryUsage;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** Measures how the time of one placement grows with the number of VMs, within a node's heap. */
public final class PlacementPart {
    private static final int FEW = 500;
    private static final int MANY = 50_000;
    private static final int ROUNDS = 50;
    private static final int PLACEMENTS_PER_ROUND = 100;

    private PlacementPart() {}

    public static void measure(Report report) throws IOException, InterruptedException {
        report.add("The leader's real plan places one new VM on " + SimulatedCluster.HOSTS + " simulated hosts with"
                + " CPU reports, and the result is applied to the cluster state and its parsed view. The JVM has a"
                + " node's options. Nothing is sent through Raft, and the VMs are test guests without disks that never"
                + " start.");
        try (Teardown teardown = new Teardown()) {
            Process process = NodeJvm.builder(PlacementPart.class).start();
            teardown.add(() -> External.kill(process));
            report.add(new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8));
            ToolException.require(process.waitFor() == 0, "the JVM that places the VMs failed: see its output above");
        }
    }

    /** Prints the results. The two clusters take turns, so that both see the same compiled code and the same noise. */
    public static void main(String[] args) {
        SimulatedCluster few = new SimulatedCluster(FEW);
        SimulatedCluster many = new SimulatedCluster(MANY);
        List<Long> fewNs = new ArrayList<>();
        List<Long> manyNs = new ArrayList<>();
        for (int round = -ROUNDS; round < ROUNDS; round++) {
            if (round == 0) {
                fewNs.clear(); // The rounds so far were the warm-up.
                manyNs.clear();
            }
            place(few, fewNs);
            place(many, manyNs);
        }
        ManagementFactory.getMemoryMXBean().gc();
        MemoryUsage heap = ManagementFactory.getMemoryMXBean().getHeapMemoryUsage();
        System.out.println(new ReportTable("VMs", "median ms", "mean ms")
                .row(cells(few, fewNs))
                .row(cells(many, manyNs)));
        System.out.printf(
                Locale.ROOT,
                "With %,d VMs, the median placement takes %s times as long as with %,d. After a garbage collection,"
                        + " both clusters together use %d of %d MiB of heap.%n",
                MANY,
                Timings.ratio(Summary.of(manyNs).median(), Summary.of(fewNs).median()),
                FEW,
                heap.getUsed() >> 20,
                heap.getMax() >> 20);
    }

    private static void place(SimulatedCluster cluster, List<Long> tookNs) {
        for (int n = 0; n < PLACEMENTS_PER_ROUND; n++) {
            tookNs.add(cluster.placeOne());
        }
    }

    private static String[] cells(SimulatedCluster cluster, List<Long> tookNs) {
        double meanNs = tookNs.stream().mapToLong(Long::longValue).average().orElseThrow();
        return new String[] {
            String.format(Locale.ROOT, "%,d", cluster.clusterState().vms().size()),
            String.format(Locale.ROOT, "%.3f", Summary.of(tookNs).median() / 1e6),
            String.format(Locale.ROOT, "%.3f", meanNs / 1e6)
        };
    }
}
