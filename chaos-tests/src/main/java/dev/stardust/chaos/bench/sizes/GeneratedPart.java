package dev.stardust.chaos.bench.sizes;

import dev.stardust.chaos.External;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chunk.file.TemporaryDirectory;
import dev.stardust.hypervisor.libc.JvmOptions;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Measures the metadata of a generated disk, in a JVM with the limits of a node. */
final class GeneratedPart {
    private static final int TIMEOUT_S = 3_600;

    /** The limits of a node on a host with 64 GiB. */
    private static final List<String> NODE_OPTIONS =
            List.of("-Xms64m", "-Xmx2g", "-XX:+UseSerialGC", "-XX:+ExitOnOutOfMemoryError");

    private GeneratedPart() {}

    static void measure(int gib, Report report) throws IOException {
        report.add("## Generated data")
                .add(
                        "The disk is generated: its extents of %d KiB repeat %d random chunks. Each change writes %d MiB, in as many places."
                                .formatted(
                                        GeneratedDisk.CHUNK_BYTES >> 10,
                                        GeneratedDisk.CHUNKS,
                                        GeneratedDisk.CHANGED_MIB));
        List<String[]> small = run(gib / 10);
        List<String[]> large = run(gib);
        ReportTable table = new ReportTable(
                "step",
                gib / 10 + " GiB, s",
                gib + " GiB, s",
                gib / 10 + " GiB, peak heap in MiB",
                gib + " GiB, peak heap in MiB");
        for (int i = 0; i < small.size(); i++) {
            table.row(small.get(i)[0], small.get(i)[1], large.get(i)[1], small.get(i)[2], large.get(i)[2]);
        }
        report.add(table);
    }

    private static List<String[]> run(int dataGib) throws IOException {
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
                    GeneratedDisk.class.getName(),
                    work.path().toString(),
                    Integer.toString(dataGib)));
            return External.run(TIMEOUT_S, command)
                    .lines()
                    .map(line -> line.split("\t"))
                    .filter(fields -> fields.length == 3)
                    .toList();
        }
    }
}
