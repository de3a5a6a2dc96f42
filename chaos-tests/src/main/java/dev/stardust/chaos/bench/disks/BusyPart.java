package dev.stardust.chaos.bench.disks;

import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;

/** Checks that the hosts keep their leases while ten replicated volumes of one host are written at full speed. */
final class BusyPart {
    private static final List<String> VMS =
            IntStream.rangeClosed(1, 10).mapToObj(number -> "busy-" + number).toList();

    private BusyPart() {}

    static void measure(DatabaseCluster cluster, DisksCommand.Size size, Report report) throws IOException {
        report.add("## " + VMS.size() + " busy volumes on one host");
        VMS.forEach(vm -> cluster.runContainer(vm, "replicated", "sleep infinity"));
        double lostBefore = lostLeases(cluster);
        long beganNs = System.nanoTime();
        inParallel(cluster, load -> load.write(size.mib()));
        double bulk = VMS.size() * (double) ((long) size.mib() << 20) * 1e3 / (double) (System.nanoTime() - beganNs);
        double commits = inParallel(cluster, load -> load.commit(size.seconds()).perSecond());
        long healthy = VMS.stream()
                .filter(vm -> cluster.get("/volumes/" + vm)
                        .at("/copies/state")
                        .asText()
                        .equals("healthy"))
                .count();
        long lost = Math.round(lostLeases(cluster) - lostBefore);
        report.add(new ReportTable("", "all volumes")
                .row("bulk writes, MB/s", Measurements.text(bulk))
                .row("commits a second", Measurements.text(commits))
                .row("healthy afterwards", Long.toString(healthy))
                .row("expired leases", Long.toString(lost)));
        ToolException.require(lost == 0, "a host has lost its lease under this load");
        VMS.forEach(cluster::remove);
    }

    /** Returns the sum of the results. */
    private static double inParallel(DatabaseCluster cluster, ToDoubleFunction<DiskLoad> work) {
        Lane writers = Background.shared().lane("bench-writer", VMS.size());
        try {
            List<CompletableFuture<Double>> results = VMS.stream()
                    .map(vm -> CompletableFuture.supplyAsync(() -> work.applyAsDouble(cluster.loadOf(vm)), writers))
                    .toList();
            return results.stream().mapToDouble(CompletableFuture::join).sum();
        } finally {
            writers.shutdownNow();
        }
    }

    private static double lostLeases(DatabaseCluster cluster) throws IOException {
        double lost = 0;
        for (Member node : cluster.nodes().members()) {
            lost += cluster.metric(node, "lease_losses_total");
        }
        return lost;
    }
}
