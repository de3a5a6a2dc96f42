package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.ToolException;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.store.ChunkStore;
import dev.stardust.chunk.volume.DiskLayers;
import dev.stardust.chunk.volume.DiskUsage;
import dev.stardust.ops.cli.demo.LocalCluster;
import dev.stardust.vm.machine.HostDisks;
import dev.stardust.vm.platform.DataLayout;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Measures all that a node's data directory allocates for running Linux VMs, with the default settings, and compares it
 * with copies of their disks.
 *
 * @param vms the number of VMs, which is rounded down to the same number for each image, but at least one
 * @param ownMb the data that each guest writes and no other guest has
 */
record DensityPart(Path directory, GuestImages source, int vms, int ownMb) {
    private static final String ONE_IMAGE = "one image";
    private static final String ALL_IMAGES = "all images";
    private static final String COLLECTED = "after prune";
    private static final String TOTAL = "total";

    /** A disk keeps less than this in its writable layer once deduplication has finished. */
    private static final long REMAINDER_BYTES = 1 << 20;

    /** Smaller entries of the data directory count only in the total. */
    private static final long LISTED_BYTES = 200_000;

    private static final double MB = 1e6;

    void addTo(Report report) throws IOException {
        GuestWork work = GuestWork.prepare(directory, ownMb);
        Map<String, Map<String, Long>> stages = new LinkedHashMap<>();
        try (Teardown teardown = new Teardown()) {
            GuestNode node = GuestNode.start(directory, teardown);
            List<String> images = new ArrayList<>();
            source.addTo(node, directory, image -> {
                cacheBoot(node, image);
                images.add(image);
                stages.put(images.size() == 1 ? ONE_IMAGE : ALL_IMAGES, measure(node));
            });

            int each = Math.max(1, vms / images.size());
            List<String> names = new ArrayList<>();
            for (String image : images) {
                for (int i = 0; i < each; i++) {
                    String name = image + "-" + i;
                    node.cli("run -d --name " + name + " " + image + " sleep infinity");
                    names.add(name);
                }
            }
            stages.put("started", measure(node));
            IntStream.range(0, names.size()).parallel().forEach(i -> work.runIn(node, names.get(i), i + 1));
            stages.put("after the work", measure(node));
            for (String name : names) {
                LocalCluster.await(
                        "the writes of " + name + " are deduplicated",
                        GuestNode.TIMEOUT_MS,
                        () -> isDeduplicated(node, name));
            }
            stages.put("deduplicated", measure(node));
            node.cli("prune");
            stages.put(COLLECTED, measure(node));
            long running = node.cli("ps -q").lines().count();
            if (running != names.size()) {
                throw new ToolException(
                        ToolException.INTERNAL, "only " + running + " of " + names.size() + " VMs are still running");
            }
            String df = node.cli("df");
            node.cli("stop " + String.join(" ", names));
            stages.put("stopped", measure(node));

            report.add(names.size() + " running VMs, " + each + " of each image. Each " + work.description()
                    + ". The table shows the MB that the node's data directory allocates. An image includes its cached"
                    + " boot. The node deduplicates all the time.");
            report.add(table(stages));
            report.add("```\n$ stardust df\n" + df + "```");
            LocalCluster.killHost(node.member());
            compare(report, stages, copies(node, images, each), names.size());
        }
    }

    /** The first VM saves the cached boot, and the second makes the host assemble the file that VMs resume from. */
    private static void cacheBoot(GuestNode node, String image) {
        for (int i = 0; i < 2; i++) {
            node.cli("run --name first " + image + " true");
            if (i == 0) {
                node.cli("prune"); // Waits for the cached boot.
            }
            node.cli("rm first");
        }
    }

    private static DiskLayers disk(GuestNode node, String vm) throws IOException {
        return HostDisks.layers(node.member().vmDirectory(vm), 0);
    }

    private static boolean isDeduplicated(GuestNode node, String vm) {
        try {
            DiskUsage usage = DiskUsage.of(disk(node, vm), (id, length, address) -> {
                throw new ChunkMissingException(id);
            });
            return usage.writtenBytes() < REMAINDER_BYTES;
        } catch (IOException replacedByAPass) {
            return false;
        }
    }

    private static Map<String, Long> measure(GuestNode node) {
        return DiskUse.byEntry(node.member().data(), TOTAL);
    }

    private DiskCopies copies(GuestNode node, List<String> images, int each) throws IOException {
        DiskCopies copies = DiskCopies.NONE;
        try (ChunkStore store =
                ChunkStore.open(DataLayout.segments(node.member().data()))) {
            for (String image : images) {
                copies = copies.plus(DiskCopies.measure(disk(node, image + "-0"), store, each, directory));
            }
        }
        return copies;
    }

    private static ReportTable table(Map<String, Map<String, Long>> stages) {
        ReportTable table = new ReportTable(
                Stream.concat(Stream.of("MB"), stages.keySet().stream()).toArray(String[]::new));
        Stream<String> entries = stages.values().stream()
                .flatMap(stage -> stage.entrySet().stream())
                .filter(entry ->
                        entry.getValue() >= LISTED_BYTES && !entry.getKey().equals(TOTAL))
                .map(Map.Entry::getKey)
                .distinct()
                .sorted();
        Stream.concat(entries, Stream.of(TOTAL))
                .forEach(entry -> table.row(Stream.concat(
                                Stream.of(entry), stages.values().stream().map(s -> mb(s.getOrDefault(entry, 0L))))
                        .toArray(String[]::new)));
        return table;
    }

    private static void compare(Report report, Map<String, Map<String, Long>> stages, DiskCopies copies, int vms) {
        long fixed = stages.getOrDefault(ALL_IMAGES, stages.get(ONE_IMAGE)).get(TOTAL);
        Cost stardust =
                new Cost("Stardust, " + COLLECTED, fixed, stages.get(COLLECTED).get(TOTAL) - fixed, vms);
        ReportTable table = new ReportTable(
                "MB",
                "fixed",
                "each VM",
                vms + " VMs",
                "Stardust saves",
                "1,000 VMs, extrapolated",
                "Stardust saves",
                "10,000 VMs, extrapolated");
        for (Cost cost : List.of(
                stardust,
                new Cost("qcow2 overlays", copies.baseBytes(), copies.overlayBytes(), vms),
                new Cost("sparse copies", 0, copies.sparseBytes(), vms),
                new Cost("copies of nominal size", 0, copies.nominalBytes(), vms))) {
            table.row(
                    cost.name(),
                    mb((double) cost.fixedBytes()),
                    mb((double) cost.addedBytes() / vms),
                    mb(cost.of(vms)),
                    stardust.saving(cost, vms),
                    mb(cost.of(1_000)),
                    stardust.saving(cost, 1_000),
                    mb(cost.of(10_000)));
        }
        report.add("The other rows count only disks: no kernel, cached boot or log. They come from the exported disk of"
                + " one VM of each image.");
        report.add(table);
    }

    /** The space of one way to store VMs, of which {@code addedBytes} was measured with {@code measuredVms} VMs. */
    private record Cost(String name, long fixedBytes, long addedBytes, int measuredVms) {
        double of(int vms) {
            return fixedBytes + (double) addedBytes * vms / measuredVms;
        }

        String saving(Cost other, int vms) {
            double ratio = other.of(vms) / of(vms);
            return equals(other) ? "" : String.format(Locale.ROOT, "%.1f %% (%.1f:1)", 100 - 100 / ratio, ratio);
        }
    }

    private static String mb(double bytes) {
        return String.format(Locale.ROOT, "%,.1f", bytes / MB);
    }
}
