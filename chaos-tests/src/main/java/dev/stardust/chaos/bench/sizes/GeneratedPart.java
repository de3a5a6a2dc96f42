package dev.stardust.chaos.bench.sizes;

import dev.stardust.chaos.External;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chunk.store.file.TemporaryDirectory;
import dev.stardust.hypervisor.libc.JvmOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Measures a generated disk, chunk store and saved memory, each in a JVM with the limits of a node. */
final class GeneratedPart {
    private static final int TIMEOUT_S = 3_600;

    /** The limits of a node on a host with 64 GiB. */
    private static final List<String> NODE_OPTIONS =
            List.of("-Xms64m", "-Xmx2g", "-XX:+UseSerialGC", "-XX:+ExitOnOutOfMemoryError");

    private GeneratedPart() {}

    static void measure(int gib, Report report) throws IOException {
        report.add("## Generated data")
                .add(("One JVM runs the real classes without a network, with the heap limit of a node on a host with"
                                + " 64 GiB. Memory is the process's peak without mapped files. A change has %d MiB.")
                        .formatted(GeneratedDisk.CHANGED_MIB))
                .add("A disk whose extents of %d KiB repeat %d random chunks. It has eight times the size of its data."
                        .formatted(GeneratedDisk.CHUNK_BYTES >> 10, GeneratedDisk.CHUNKS))
                .add(table(GeneratedDisk.class, gib))
                .add("Saved memory whose windows of 64 KiB repeat as many chunks.")
                .add(table(GeneratedMemory.class, Math.max(10, gib / 4)))
                .add("A chunk store with one distinct chunk of %d bytes for each %d KiB, and a bucket in a directory."
                        .formatted(GeneratedStore.CHUNK_BYTES, GeneratedDisk.CHUNK_BYTES >> 10))
                .add(table(GeneratedStore.class, 2 * gib));
    }

    private static ReportTable table(Class<?> subject, int gib) throws IOException {
        List<String[]> small = run(subject, gib / 10);
        List<String[]> large = run(subject, gib);
        ReportTable table = new ReportTable(
                "step", gib / 10 + " GiB, s", "heap, MiB", "memory, MiB", gib + " GiB, s", "heap, MiB", "memory, MiB");
        for (int i = 0; i < small.size(); i++) {
            String[] one = small.get(i);
            String[] ten = large.get(i);
            table.row(one[0], one[1], one[2], one[3], ten[1], ten[2], ten[3]);
        }
        return table;
    }

    private static List<String[]> run(Class<?> subject, int dataGib) throws IOException {
        // The temporary directory may be in memory.
        try (TemporaryDirectory work =
                TemporaryDirectory.in(Files.createDirectories(Report.home().resolve("target")), "sizes-")) {
            List<String> command = new ArrayList<>(List.of(
                    Path.of(System.getProperty("java.home"), "bin", "java").toString()));
            command.addAll(NODE_OPTIONS);
            command.addAll(JvmOptions.ofNative());
            command.addAll(List.of(
                    "-cp",
                    System.getProperty("java.class.path"),
                    subject.getName(),
                    work.path().toString(),
                    Integer.toString(dataGib)));
            return External.run(TIMEOUT_S, command)
                    .lines()
                    .map(line -> line.split("\t"))
                    .filter(fields -> fields.length == Steps.FIELDS)
                    .toList();
        }
    }
}
