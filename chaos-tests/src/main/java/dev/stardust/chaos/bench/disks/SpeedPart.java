package dev.stardust.chaos.bench.disks;

import dev.stardust.chaos.External;
import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/** Measures writes, commits and reads of one writer, and what they cost in space and in Raft entries. */
final class SpeedPart {
    private static final int OVERWRITES = 10;
    private static final String LOCAL = "local";
    private static final String REPLICATED = "replicated";

    private SpeedPart() {}

    static void measure(DatabaseCluster cluster, DisksCommand.Size size, Report report)
            throws IOException, InterruptedException {
        report.add("## One writer, on a file of " + size.mib() + " MiB");
        Map<String, DiskLoad> loads = new LinkedHashMap<>();
        for (String durability : List.of(LOCAL, REPLICATED)) {
            cluster.runContainer(durability, durability, "sleep infinity");
            loads.put(durability, cluster.loadOf(durability));
        }
        try (Teardown teardown = new Teardown()) {
            loads.put("QEMU's mirror", QemuMirror.start(cluster, teardown));
            compare(loads, size, report);
        }
        cluster.remove(LOCAL);
        countRaftEntries(cluster, size.seconds(), report);
        cluster.remove(REPLICATED);
        measureSpace(cluster, size.mib(), report);
    }

    private static void compare(Map<String, DiskLoad> loads, DisksCommand.Size size, Report report) {
        Measurements figures = new Measurements();
        for (int round = 0; round <= size.rounds(); round++) {
            loads.forEach((name, load) -> {
                figures.add("bulk writes, MB/s", name, load.write(size.mib()));
                DiskLoad.Commits commits = load.commit(size.seconds());
                figures.add("commits a second", name, commits.perSecond());
                figures.add("99th percentile of a commit, ms", name, commits.p99Ms());
                figures.add("reads, MB/s", name, load.read(size.mib()));
            });
        }
        report.add(figures.table());
    }

    private static void countRaftEntries(DatabaseCluster cluster, int seconds, Report report)
            throws IOException, InterruptedException {
        Member node = cluster.hostOf(REPLICATED);
        TimeUnit.SECONDS.sleep(seconds);
        double first = cluster.metric(node, "raft_applied_index");
        TimeUnit.SECONDS.sleep(seconds);
        double idle = cluster.metric(node, "raft_applied_index");
        double commits = cluster.loadOf(REPLICATED).commit(seconds).perSecond() * seconds;
        double busy = cluster.metric(node, "raft_applied_index");
        report.add("In %d s, the Raft log grows by %d entries while idle, and by %d during %d commits."
                .formatted(seconds, Math.round(idle - first), Math.round(busy - idle), Math.round(commits)));
    }

    private static void measureSpace(DatabaseCluster cluster, int mib, Report report) {
        List<Member> nodes = cluster.nodes().members();
        cluster.runContainer("space", REPLICATED, "sleep infinity");
        List<Long> before = nodes.stream().map(node -> usedMib(node.data())).toList();
        for (int write = 0; write <= OVERWRITES; write++) {
            cluster.loadOf("space").write(mib);
        }
        ReportTable table = new ReportTable(
                "after " + OVERWRITES + " overwrites",
                "the copy, MiB",
                "ratio to the file",
                "growth of the data directory, MiB");
        for (int i = 0; i < nodes.size(); i++) {
            Path data = nodes.get(i).data();
            long copy = usedMib(DataLayout.volumes(data));
            table.row(
                    nodes.get(i).name(),
                    Long.toString(copy),
                    Timings.ratio((double) copy, mib),
                    Long.toString(usedMib(data) - before.get(i)));
        }
        report.add(table);
        cluster.remove("space");
    }

    /** Files that vanish meanwhile make du fail, but it still prints the sum. */
    private static long usedMib(Path directory) {
        String script = "du -sxm \"$0\" 2>/dev/null | cut -f1";
        return Long.parseLong(External.run(600, List.of("sh", "-c", script, directory.toString()))
                .strip());
    }
}
