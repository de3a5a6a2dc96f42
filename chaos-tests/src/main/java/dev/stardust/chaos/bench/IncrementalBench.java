package dev.stardust.chaos.bench;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.chaos.report.GuestRunner;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Compares incremental and full snapshots of a 1 GiB guest that keeps rewriting 5% of its memory. */
record IncrementalBench(LocalCluster cluster, Consumer<String> type) {
    private static final String GUEST =
            "fill_mib=950 ws_mib=52 rate_mibs=30 check_s=600 hb_ms=" + GuestSpec.HEARTBEAT_MS;
    private static final String FULL = "full";
    private static final String INCREMENTAL = "incremental";
    private static final String COPIED = "copiedBytes";
    private static final String STORED = "ownBytes";

    String measure(int rounds) {
        ReportTable table = new ReportTable(
                "1 GiB, 5% changed",
                "first ms", "full ms", "incremental ms", "time of full", "copied of full", "stored of first");
        if (GuestRunner.kvm().usable()) {
            measure("kvm", rounds, table);
        }
        measure("qemu", rounds, table);
        return table
                + "\nGoals: at most 0.25 of the time, and 0.10 of the stored bytes. A full snapshot is faster than the first, because most of its chunks are already stored.";
    }

    private void measure(String hypervisor, int rounds, ReportTable table) {
        String vm = "changing-" + hypervisor;
        // Each guest has its own seed, so that its first snapshot finds no stored chunks.
        job(
                "/vms",
                Map.of(
                        "name",
                        vm,
                        "hypervisor",
                        hypervisor,
                        "memory",
                        "1GiB",
                        "args",
                        GUEST + " seed=" + hypervisor.hashCode()));
        Timings took = new Timings();
        awaitRewrite(vm);
        long beganNs = System.nanoTime();
        JsonNode first = snapshot(vm, FULL);
        long firstMs = TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - beganNs);
        for (int round = 0; round <= rounds; round++) {
            for (String kind : List.of(FULL, INCREMENTAL)) {
                awaitRewrite(vm);
                took.time(kind, () -> {
                    JsonNode made = snapshot(vm, kind);
                    took.add(kind + COPIED, made.path(COPIED).asDouble());
                    took.add(kind + STORED, made.path(STORED).asDouble());
                });
            }
        }
        type.accept("rm --force " + vm);
        table.row(
                hypervisor.toUpperCase(Locale.ROOT),
                Long.toString(firstMs),
                took.cell(FULL),
                took.cell(INCREMENTAL),
                Timings.ratio(took.medianMs(INCREMENTAL), took.medianMs(FULL)),
                Timings.ratio(took.medianMs(INCREMENTAL + COPIED), took.medianMs(FULL + COPIED)),
                Timings.ratio(
                        took.medianMs(INCREMENTAL + STORED), first.path(STORED).asDouble()));
    }

    /** The guest rewrites its working set in less than two seconds. */
    private void awaitRewrite(String vm) {
        for (int second = 0; second < 2; second++) {
            SnapshotBench.awaitWork(cluster.members().get(0).serialLog(vm));
        }
    }

    private JsonNode snapshot(String vm, String kind) {
        return job("/vms/" + vm + "/snapshots", Map.of("type", kind));
    }

    private JsonNode job(String path, Map<String, Object> body) {
        return SnapshotBench.job(cluster, path, body);
    }
}
