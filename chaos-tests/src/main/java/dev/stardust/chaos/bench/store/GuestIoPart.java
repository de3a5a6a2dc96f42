package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import dev.stardust.chaos.soak.Version;
import dev.stardust.ops.cli.demo.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Compares a Linux guest's disk throughput with and without background work on its disk, or encryption. */
record GuestIoPart(Path directory, int rounds) {
    private static final String VM = "io";
    private static final String PLAIN = "plain";
    private static final long MIB = 1 << 20;

    /** Longer than a round, so that the measured file stays in the writable layer. */
    private static final int DEDUP_AFTER_S = 8;

    /** At the default rate, this much takes longer to deduplicate than a round takes. */
    private static final int BACKLOG_MIB = 192;

    private static final List<Load> LOADS = List.of(
            new Load(
                    "write, 1 MiB",
                    512,
                    "for i in 1 2 3 4 5 6 7 8; do dd if=/dev/zero of=/hot bs=1M count=64 oflag=direct conv=notrunc,fsync; done"),
            new Load(
                    "read, 1 MiB",
                    512,
                    "for i in 1 2 3 4 5 6 7 8; do dd if=/hot of=/dev/null bs=1M iflag=direct; done"),
            new Load("write, 4 KiB", 16, "dd if=/dev/zero of=/hot bs=4k count=4096 oflag=direct conv=notrunc,fsync"),
            new Load("read, 4 KiB", 16, "dd if=/hot of=/dev/null bs=4k count=4096 iflag=direct"));

    private static final Load READ_BACKLOG =
            new Load("", BACKLOG_MIB, "dd if=/backlog of=/dev/null bs=1M iflag=direct");

    private record Load(String name, int mib, String script) {
        double mibPerSecond(GuestNode node) {
            long startNs = System.nanoTime();
            node.shell(VM, script);
            return mib * 1e9 / (System.nanoTime() - startNs);
        }
    }

    /** The samples of each load, by condition. */
    private static final class Results {
        private final Map<String, Map<Load, List<Double>>> samples = new LinkedHashMap<>();

        void measure(String condition, GuestNode node, List<Load> loads) {
            Map<Load, List<Double>> column = samples.computeIfAbsent(condition, name -> new HashMap<>());
            loads.forEach(load ->
                    column.computeIfAbsent(load, each -> new ArrayList<>()).add(load.mibPerSecond(node)));
        }

        double median(String condition, Load load) {
            return Summary.of(samples.get(condition).get(load)).median();
        }

        /** Compares each condition with the first one. */
        ReportTable table() {
            String baseline = samples.keySet().iterator().next();
            List<String> head = new ArrayList<>(List.of("MiB/s", "range of " + baseline));
            head.addAll(samples.keySet());
            ReportTable table = new ReportTable(head.toArray(String[]::new));
            for (Load load : LOADS) {
                List<Double> rates = samples.get(baseline).get(load);
                String range =
                        String.format(Locale.ROOT, "%.1f to %.1f", Collections.min(rates), Collections.max(rates));
                Stream<String> cells = samples.keySet().stream()
                        .map(condition -> median(condition, load))
                        .map(rate -> String.format(
                                Locale.ROOT, "%.1f (%.0f %%)", rate, 100 * rate / median(baseline, load)));
                table.row(Stream.concat(Stream.of(load.name(), range), cells).toArray(String[]::new));
            }
            return table;
        }
    }

    void addTo(Report report) throws IOException, InterruptedException {
        try (Teardown teardown = new Teardown()) {
            GuestNode node = GuestNode.start(directory, teardown);
            node.cli("image build busybox");
            node.cli("cluster set dedup-after " + DEDUP_AFTER_S);
            node.cli("run -d --name " + VM + " busybox sleep 100000");
            Results results = new Results();
            Results backlog = new Results();
            round(node, new Results(), new Results()); // Warms up the node and the worker.
            List<Double> rates = new ArrayList<>();
            for (int i = 0; i < rounds; i++) {
                rates.add(round(node, results, backlog));
            }
            report.add(String.format(
                    Locale.ROOT,
                    "Direct I/O of a Linux guest on %s, as medians of %d rounds. During *deduplicating*, the node converted"
                            + " older random data of the same disk at %.0f MiB/s. The guest read that data at %.0f MiB/s"
                            + " before, and at %.0f MiB/s afterwards.",
                    node.cluster()
                            .client(node.member())
                            .get("/vms/" + VM)
                            .path("hypervisor")
                            .asText(),
                    rounds,
                    Summary.of(rates).median(),
                    backlog.median("before", READ_BACKLOG),
                    backlog.median("after", READ_BACKLOG)));
            report.add(results.table());
        }
    }

    /**
     * Alternates between guests on a plain and on an encrypted node, so that both see the same load of the host.
     *
     * @param older a built checkout to use as the baseline, or null
     */
    void addEncryptedTo(Report report, Path older) throws IOException {
        try (Teardown teardown = new Teardown()) {
            Path master = Files.writeString(
                    directory.resolve("master"), UUID.randomUUID().toString());
            Files.writeString(
                    Files.createDirectories(directory.resolve("e/node-1")).resolve("node.yaml"),
                    "master-key-file: " + master);
            GuestNode plain = GuestNode.start(Files.createDirectory(directory.resolve("p")), teardown);
            GuestNode encrypted = GuestNode.start(directory.resolve("e"), teardown);
            encrypted.cli("cluster export-key " + directory.resolve("recovery"));
            encrypted.cli("cluster encrypt");
            List.of(plain, encrypted).forEach(node -> node.cli("cluster set dedup off"));
            Map<String, GuestNode> nodes = new LinkedHashMap<>();
            if (older != null) {
                nodes.put(
                        "older version",
                        GuestNode.create(Files.createDirectory(directory.resolve("o")), teardown, Version.in(older))
                                .start());
            }
            nodes.put(PLAIN, plain);
            nodes.put("encrypted", encrypted);
            for (GuestNode node : nodes.values()) {
                node.cli("image build busybox");
                node.cli("run -d --name " + VM + " busybox sleep 100000");
                new Results().measure(PLAIN, node, LOADS); // Warms up the worker.
            }
            Results results = new Results();
            for (int i = 0; i < rounds; i++) {
                for (Load load : LOADS) {
                    nodes.forEach((name, node) -> results.measure(name, node, List.of(load)));
                }
            }
            report.add("Direct I/O of a Linux guest, with its writable layer in the host's page cache, as medians of "
                    + rounds + " rounds.");
            report.add(results.table());
        }
    }

    /** Returns the MiB per second that were deduplicated during the measurement. */
    private static double round(GuestNode node, Results results, Results backlog) throws InterruptedException {
        node.cli("cluster set dedup off");
        node.shell(VM, "dd if=/dev/urandom of=/backlog bs=1M conv=notrunc,fsync count=" + BACKLOG_MIB);
        long agedNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(DEDUP_AFTER_S);
        backlog.measure("before", node, List.of(READ_BACKLOG));
        node.shell(VM, LOADS.get(0).script());
        results.measure(PLAIN, node, LOADS);
        TimeUnit.NANOSECONDS.sleep(agedNs - System.nanoTime());
        node.shell(VM, LOADS.get(0).script());

        long idle = node.usage("chunkBytes");
        node.cli("cluster set dedup on");
        LocalCluster.await("deduplication runs", GuestNode.TIMEOUT_MS, () -> node.usage("chunkBytes") > idle);
        long before = node.usage("chunkBytes");
        long startNs = System.nanoTime();
        results.measure("deduplicating", node, LOADS);
        double rate = (node.usage("chunkBytes") - before) * 1e9 / MIB / (System.nanoTime() - startNs);
        node.awaitWritableBelow(72 * MIB);
        backlog.measure("after", node, List.of(READ_BACKLOG));
        return rate;
    }
}
