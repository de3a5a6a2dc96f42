package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.Teardown;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chunk.store.ChunkMissingException;
import dev.stardust.chunk.volume.DiskUsage;
import dev.stardust.vm.start.HostDisks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.IntStream;

/** Measures the space that each VM of a Debian image takes in addition to its guest's writes. */
record MetadataPart(Path folder, int vms) {
    private static final List<String> DIRECTORIES = List.of("vms", "records", "segments");
    private static final int EXTRAPOLATED_VMS = 10_000;
    private static final double KB = 1e3;

    void addTo(Report report) throws IOException {
        try (Teardown teardown = new Teardown()) {
            GuestNode node = GuestNode.start(folder, teardown);
            // Keeps the guests' writes out of the store, so that they can be subtracted.
            node.cli("cluster set dedup off");
            node.cli("image build debian");
            node.cli("run --name first debian true");
            node.cli("prune"); // Waits for the cached boot.
            Map<String, Long> before = measure(node);
            IntStream.range(0, vms).parallel().forEach(i -> {
                node.cli("run --name vm-" + i + " debian true");
            });
            ReportTable table = new ReportTable("", "KB per VM", "MB for 10,000 VMs");
            double total = 0;
            for (Map.Entry<String, Long> part : measure(node).entrySet()) {
                double each = (part.getValue() - before.get(part.getKey())) / KB / vms;
                total += each;
                row(table, part.getKey(), each);
            }
            row(table, "total", total);
            report.add(vms + " VMs of one Debian image each ran a command on a root disk of the default size. This is"
                    + " the space that they added to the host, without the blocks that the guests wrote.");
            report.add(table);
        }
    }

    private static void row(ReportTable table, String name, double kb) {
        table.row(
                name,
                String.format(Locale.ROOT, "%.1f", kb),
                String.format(Locale.ROOT, "%,.0f", kb * EXTRAPOLATED_VMS / KB));
    }

    private Map<String, Long> measure(GuestNode node) throws IOException {
        Map<String, Long> bytes = new LinkedHashMap<>();
        for (String directory : DIRECTORIES) {
            bytes.put(directory + "/", node.bytes(directory));
        }
        for (String vm : node.cli("ps -a -q").lines().toList()) {
            DiskUsage disk = DiskUsage.of(HostDisks.layers(node.member().vmFolder(vm), 0), (id, length, address) -> {
                throw new ChunkMissingException(id);
            });
            bytes.merge("vms/", -disk.writtenBytes(), Long::sum);
        }
        Path backup = folder.resolve("backup");
        node.cli("cluster backup " + backup);
        bytes.put("cluster state, compressed", Files.size(backup));
        return bytes;
    }
}
