package dev.stardust.chaos.bench.vmm;

import dev.stardust.chaos.bench.vmm.Boots.Boot;
import dev.stardust.chaos.lab.LabBench;
import dev.stardust.chaos.lab.cases.BootBench;
import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.ToDoubleFunction;

/** Measures the boot time of an unmodified Linux kernel and the number of VM exits during the boot. */
final class BootPart {
    private static final String METHOD =
            "Each VMM boots Debian's kernel (bzImage, quiet) with the initramfs described in"
                    + " `docs/internals/testing.md`, 256 MiB and one vCPU. The time runs from the first KVM_RUN"
                    + " to the first output of the init process. The VMMs alternate within one boot of the lab"
                    + " machine. The C program is `benchmarks/linuxvmm`. It uses either private memory, where the"
                    + " kernel may use huge pages, or a memfd as Stardust does. Each VMM's first boot is"
                    + " excluded, because Stardust's code is not yet JIT-compiled then.";

    /** The report's labels for {@link BootBench#NAMES}. */
    private static final Map<String, String> TITLES = titles();

    private static Map<String, String> titles() {
        Map<String, String> titles = new LinkedHashMap<>();
        titles.put("stardust", "Stardust");
        titles.put("c", "C");
        titles.put("c-memfd", "C, memfd");
        return titles;
    }

    void measure(Path parent, Report report) throws IOException {
        Path directory = Files.createDirectory(parent.resolve("boot"));
        Path program = BenchPrograms.program(BootBench.PROGRAM, directory, "-static");
        try (LabBench bench =
                new LabBench("bench-boot", Files.createDirectory(directory.resolve("lab")), List.of(program))) {
            report.add("## Boot of Linux");
            report.add(METHOD + " Guests ran in " + bench.place() + ".");
            report.add(table(Boots.parse(bench.run())));
        }
    }

    static ReportTable table(Boots boots) {
        ReportTable table = new ReportTable("", "boots", "median ms", "best", "worst", "first", "of C", "exits");
        double yardstick = median(counted(boots, "c"), Boot::upUs);
        TITLES.forEach((name, title) -> {
            List<Boot> counted = counted(boots, name);
            table.row(
                    title,
                    Integer.toString(counted.size()),
                    ms(median(counted, Boot::upUs)),
                    ms(counted.stream().mapToDouble(Boot::upUs).min().orElseThrow()),
                    ms(counted.stream().mapToDouble(Boot::upUs).max().orElseThrow()),
                    ms(boots.of(name).get(0).upUs()),
                    String.format(Locale.ROOT, "%.2f", median(counted, Boot::upUs) / yardstick),
                    String.format(Locale.ROOT, "%.0f", median(counted, Boot::exits)));
        });
        return table;
    }

    private static List<Boot> counted(Boots boots, String name) {
        List<Boot> all = boots.of(name);
        return all.subList(1, all.size());
    }

    private static double median(List<Boot> boots, ToDoubleFunction<Boot> figure) {
        return Summary.of(boots.stream().map(figure::applyAsDouble).toList()).median();
    }

    private static String ms(double us) {
        return String.format(Locale.ROOT, "%.0f", us / 1e3);
    }
}
