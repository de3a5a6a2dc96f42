package dev.stardust.chaos.bench;

import dev.stardust.chaos.bench.vmm.BenchPrograms;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.soak.Version;
import dev.stardust.chunk.manifest.PageRuns;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;

/** Measures the snapshots of a Linux guest that rewrites 5% of its pages at random, with incompressible data. */
record ScatteredBench(LocalCluster cluster, Consumer<String> type, Path directory) {
    private static final String VM = "scattered";
    private static final int FILLED_MIB = 800;
    private static final int PERCENT = 5;
    private static final double MB = 1e6;
    private static final String FULL = "full";
    private static final String INCREMENTAL = "incremental";

    /** Needs the image {@code busybox}. */
    String measure(int rounds) {
        type.accept("run -d --name %s --memory 1GiB --tmpfs /m:size=%dm busybox sleep 1000000"
                .formatted(VM, FILLED_MIB + 1));
        type.accept("cp " + BenchPrograms.program("noise", directory, "-static") + " " + VM + ":/bin/");
        type.accept("exec " + VM + " noise write /m/f " + FILLED_MIB);
        ReportTable table = new ReportTable(
                "Linux, " + FILLED_MIB + " MiB in use, " + PERCENT + "% rewritten",
                "changed MB",
                "stored MB",
                "stored / changed",
                "ms",
                "restore ms");
        snapshot("first", FULL, (long) FILLED_MIB << 20, table);
        for (int round = 1; round <= rounds; round++) {
            snapshot(INCREMENTAL + "-" + round, INCREMENTAL, scatter(round), table);
        }
        snapshot(FULL, FULL, scatter(rounds + 1), table);
        type.accept("rm --force " + VM);
        return table
                + "\nGoal: an incremental snapshot stores at most twice the changed pages. The stored bytes include the device state and the kernel's own writes.";
    }

    /** Returns the changed bytes. */
    private long scatter(int seed) {
        String command = "exec %s noise scatter /m/f %d %d %d".formatted(VM, FILLED_MIB, PERCENT, seed);
        String pages = Version.today().run(cluster.members().get(0), cluster.tokenFile(), command.split(" "));
        return Long.parseLong(pages.strip()) * PageRuns.PAGE_BYTES;
    }

    private void snapshot(String name, String kind, long changedBytes, ReportTable table) {
        Timings took = new Timings();
        double saveMs = took.time(
                "save",
                () -> SnapshotBench.job(cluster, "/vms/" + VM + "/snapshots", Map.of("name", name, "type", kind)));
        long stored = cluster.client(cluster.members().get(0))
                .get("/snapshots/" + name)
                .required("ownBytes")
                .asLong();
        double restoreMs = took.time("restore", () -> List.of("run --name copy --from " + name, "exec copy true")
                .forEach(type));
        type.accept("rm --force copy");
        table.row(
                name,
                String.format(Locale.ROOT, "%.1f", changedBytes / MB),
                String.format(Locale.ROOT, "%.1f", stored / MB),
                Timings.ratio((double) stored, (double) changedBytes),
                Long.toString(Math.round(saveMs)),
                Long.toString(Math.round(restoreMs)));
    }
}
