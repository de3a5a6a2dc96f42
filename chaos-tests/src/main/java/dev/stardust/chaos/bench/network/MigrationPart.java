package dev.stardust.chaos.bench.network;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.MappingIterator;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.chaos.bench.QemuPause;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.ops.cli.demo.LocalCluster.Member;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** Measures the longest gap on one TCP connection to a published port, while its VM migrates between two hosts. */
final class MigrationPart {
    private static final String VM = "echo";
    private static final int PORT = 7007;

    /** The routes of other hosts change after the migration has finished, so a gap can also occur then. */
    private static final int AFTER_MS = 1000;

    private MigrationPart() {}

    static void measure(BenchCluster cluster, int moves, Report report) throws IOException {
        report.add("### The gap during a migration");
        cluster.run("run -d --name %s --host %s --net cluster:bench -p %d:7 %s busybox nc -ll -p 7 -e /bin/cat"
                .formatted(VM, cluster.node(0).name(), PORT, BenchCluster.IMAGE));
        String hypervisor =
                cluster.run("inspect " + VM + " --format {{.hypervisor}}").strip();
        boolean onQemu = hypervisor.startsWith("qemu");
        List<Double> idleGapsMs = new ArrayList<>();
        List<Double> gapsMs = new ArrayList<>();
        List<Double> pausesMs = new ArrayList<>();
        List<Double> excessMs = new ArrayList<>();
        List<Double> beforeMs = new ArrayList<>();
        List<Double> afterMs = new ArrayList<>();
        String host = cluster.node(BenchCluster.CLIENT_HOST).address();
        try (EchoClient client = EchoClient.connect(new InetSocketAddress(host, PORT))) {
            for (int move = 0; move < moves; move++) {
                Member source = cluster.node(move % 2);
                Member target = cluster.node(1 - move % 2);
                idleGapsMs.add(client.takeLongestGap(AFTER_MS).ms());
                String output = cluster.run("migrate " + VM + " --to " + target.name() + " -o json");
                EchoClient.Gap gap = client.takeLongestGap(AFTER_MS);
                double gapMs = gap.ms();
                double pauseMs = (onQemu ? QemuPause.us(VM, source, target) : pausedUs(output)) / 1e3;
                gapsMs.add(gapMs);
                pausesMs.add(pauseMs);
                excessMs.add(gapMs - pauseMs);
                if (onQemu) {
                    double after =
                            (ChronoUnit.MICROS.between(Instant.EPOCH, gap.end()) - QemuPause.resumedUs(VM, target))
                                    / 1e3;
                    afterMs.add(after);
                    beforeMs.add(gapMs - pauseMs - after);
                }
            }
        }
        cluster.run("rm --force " + VM);
        ReportTable table = new ReportTable(moves + " moves, hypervisor " + hypervisor, "median ms", "range");
        row(table, "longest gap in the second before the move", idleGapsMs);
        row(table, "longest gap during the move and the second after it", gapsMs);
        row(table, "the guest's pause", pausesMs);
        row(table, "gap minus pause (goal: at most 60)", excessMs);
        if (!afterMs.isEmpty()) {
            row(table, "of that, before the pause", beforeMs);
            row(table, "of that, after the guest has resumed", afterMs);
        }
        report.add(table);
        report.add("The client keeps one connection to a published port of the third host. It sends a byte "
                + EchoClient.PERIOD_MS + " ms after each echo, and a gap is the time between two echoes. The pause is"
                + (onQemu ? " from QEMU's timestamps." : " as the source host measured it."));
    }

    /** The command prints each round, and then the result. */
    private static long pausedUs(String output) throws IOException {
        try (MappingIterator<JsonNode> values =
                new ObjectMapper().readerFor(JsonNode.class).readValues(output)) {
            List<JsonNode> all = values.readAll();
            return all.get(all.size() - 1).required("pausedUs").asLong();
        }
    }

    private static void row(ReportTable table, String name, List<Double> ms) {
        table.row(name, String.format(Locale.ROOT, "%.0f", Summary.of(ms).median()), Ranges.of("%.0f", ms));
    }
}
