package dev.stardust.chaos.bench.vmm;

import dev.stardust.chaos.bench.vmm.StartBench.Figures;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import java.util.Collections;
import java.util.Locale;
import java.util.Map;

/** Formats the measured start times as tables. */
final class StartReport {
    static final String METHOD =
            "The time runs from the start request to the first line of serial output. Guests have 64"
                    + " MiB of memory, and the VMMs alternate. *Worker*: the request goes through a socket to a"
                    + " confined worker process that is already running, as it does from a node. *HTTP API*: the"
                    + " request goes to a full node, as with `stardust run`, so it includes two synced writes to"
                    + " the cluster state, scheduling and creating the VM's files. *C VMM* (`benchmarks/cvmm`)"
                    + " and *QEMU*: a C program (`benchmarks/firstline`) starts the clock just before it spawns"
                    + " the process. The first " + StartBench.WARM_UP
                    + " rounds are excluded. *First* is the very first start, which for Stardust includes"
                    + " starting the worker's JVM.";

    private StartReport() {}

    /** Builds a table with one row per VMM. Ratios compare medians. */
    static ReportTable table(Map<String, Figures> results, String yardstick, String peer) {
        ReportTable table = new ReportTable("", "median ms", "best", "worst", "first", "of " + yardstick, "of " + peer);
        double base = median(results.get(yardstick));
        double other = median(results.get(peer));
        results.forEach((name, f) -> table.row(
                name,
                ms(median(f)),
                ms(Collections.min(f.us())),
                ms(Collections.max(f.us())),
                ms(f.firstUs()),
                ratio(median(f) / base),
                ratio(median(f) / other)));
        return table;
    }

    private static double median(Figures figures) {
        return Summary.of(figures.us()).median();
    }

    private static String ms(double us) {
        return String.format(Locale.ROOT, "%.2f", us / 1e3);
    }

    private static String ratio(double ratio) {
        return String.format(Locale.ROOT, "%.2f", ratio);
    }
}
