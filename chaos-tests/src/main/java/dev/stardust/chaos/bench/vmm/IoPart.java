package dev.stardust.chaos.bench.vmm;

import dev.stardust.chaos.bench.Microvm;
import dev.stardust.chaos.lab.GuestTools;
import dev.stardust.chaos.lab.LabBench;
import dev.stardust.chaos.lab.cases.IoBench;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;

/** Measures the disk and network throughput of a Linux guest under Stardust's VMM and under QEMU. */
final class IoPart {
    private static final String METHOD =
            "The same guest runs fio and iperf3 under Stardust's VMM and under QEMU's microvm,"
                    + " alternating within one boot of the lab machine. The guest has virtio-mmio, one queue, one"
                    + " vCPU and 256 MiB. fio uses direct I/O and libaio, with 4 KiB at queue depth 16 and 128"
                    + " KiB at depth 8, for 4 s after a warm-up of 1 s. iperf3 uses one TCP stream for 4 s."
                    + " Stardust's disk is a chunk store volume that was fully written beforehand; QEMU's is a"
                    + " raw file with an I/O thread. Both are in memory. The network is a tap device that leads"
                    + " to an iperf3 server in the lab machine.";

    /** The firmware files of QEMU's microvm, and their directories on Debian. */
    private static final Map<String, String> FIRMWARE = Map.of(
            "bios-microvm.bin", "/usr/share/seabios",
            "linuxboot_dma.bin", "/usr/share/qemu");

    private static final Map<String, String> ROWS = rows();

    private static Map<String, String> rows() {
        Map<String, String> rows = new LinkedHashMap<>();
        rows.put("randread_iops", "4 KiB random reads, IOPS");
        rows.put("randwrite_iops", "4 KiB random writes, IOPS");
        rows.put("read_kibs", "128 KiB sequential reads, KiB/s");
        rows.put("write_kibs", "128 KiB sequential writes, KiB/s");
        rows.put("send_kbits", "iperf3, guest sends, kbit/s");
        rows.put("receive_kbits", "iperf3, guest receives, kbit/s");
        return rows;
    }

    void measure(Path parent, Report report) throws IOException {
        Path directory = Files.createDirectory(parent.resolve("io"));
        Path tools = GuestTools.directory(directory.resolve(IoBench.TOOLS), Map.of("fio", "fio", "iperf3", "iperf3"));
        Path image = GuestTools.image(tools, directory.resolve(IoBench.TOOLS_IMAGE));
        Path qemu = GuestTools.directory(directory.resolve(IoBench.QEMU), Map.of(Microvm.PROGRAM, "qemu-system-x86"));
        Path firmware = Files.createDirectory(qemu.resolve(IoBench.FIRMWARE));
        for (Map.Entry<String, String> file : FIRMWARE.entrySet()) {
            Files.copy(Path.of(file.getValue(), file.getKey()), firmware.resolve(file.getKey()));
        }
        try (LabBench bench = new LabBench(
                "bench-io", Files.createDirectory(directory.resolve("lab")), List.of(tools, image, qemu))) {
            report.add("## Disk and network");
            report.add(METHOD + " Guests ran in " + bench.place() + ".");
            String notes = bench.run();
            report.add(table(IoFigures.parse(notes)));
            report.add("CPU time of Stardust's threads while the guest was receiving, per round:" + profile(notes));
        }
    }

    private static String profile(String notes) {
        return Arrays.stream(notes.split(", "))
                .filter(note -> note.startsWith(IoBench.PROFILE))
                .map(note -> note.substring(IoBench.PROFILE.length()))
                .collect(Collectors.joining("\n- ", "\n\n- ", ""));
    }

    static ReportTable table(IoFigures figures) {
        ReportTable table = new ReportTable("", "Stardust", "QEMU", "ratio");
        ROWS.forEach((word, title) -> {
            double ours = figures.median("stardust", word);
            double theirs = figures.median("qemu", word);
            table.row(title, whole(ours), whole(theirs), String.format(Locale.ROOT, "%.2f", ours / theirs));
        });
        return table;
    }

    private static String whole(double figure) {
        return String.format(Locale.ROOT, "%.0f", figure);
    }
}
