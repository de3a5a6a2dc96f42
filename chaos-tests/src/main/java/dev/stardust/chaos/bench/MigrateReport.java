package dev.stardust.chaos.bench;

import dev.stardust.chaos.bench.MigrateBench.Result;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.ToLongFunction;

/** Formats the results of the migration benchmark as tables of median and worst values. */
final class MigrateReport {
    static final String METHOD =
            "One guest at a time migrates back and forth between two network namespaces on one bridge."
                    + " The configurations alternate in blocks of five migrations. The guest has "
                    + GuestSpec.MEMORY_MIB
                    + " MiB of memory. It fills 128 MiB (half of each page is random) and rewrites 32 MiB at 100"
                    + " MiB/s. It also writes to its disk (" + GuestSpec.DISK_MIB
                    + " MiB) at 256 KiB/s and reads each block back. The guest verifies its own data. A migration"
                    + " counts as \"right\" if the guest reports no error, no heartbeat is missing or repeated,"
                    + " and disk reads continue.\n\n*Total* runs from the request until the guest runs on the"
                    + " target, and includes creating the target VM. *Sending* is the time spent in copy rounds,"
                    + " as Stardust or QEMU reports it. *Downtime* is measured by the guest: the longest gap"
                    + " between two of its clock readings, minus the requested sleep, from the last heartbeat"
                    + " before the migration to the second one after it. *Quiet* is the same measurement in the"
                    + " second before the migration, and shows the host's own noise. An emulated guest's clock"
                    + " stops while it is paused, so use *paused* there: the time from one QEMU stopping until"
                    + " the other resumes, by QEMU's timestamps. *Wire* is the traffic that the source sent,"
                    + " counted at its veth, minus the idle traffic of the second before. *Back* is the traffic"
                    + " that the source received. *RAM* and *disk* are the bytes of each that Stardust or QEMU"
                    + " reports as sent. Stardust transfers the disk blocks that the guest has written; the two"
                    + " QEMU processes share one disk file.";

    private MigrateReport() {}

    /** The table of durations, with one row per configuration. */
    static ReportTable times(Map<String, Result> results) {
        ReportTable table = new ReportTable(
                "",
                "right",
                "total ms",
                "worst",
                "sending ms",
                "downtime ms",
                "worst",
                "paused ms",
                "worst",
                "quiet ms",
                "worst");
        results.forEach((name, r) -> {
            Summary total = of(r, s -> s.moved().totalMs());
            Summary down = of(r, s -> s.verdict().gapUs());
            Summary paused = of(r, s -> s.moved().pausedUs());
            Summary quiet = of(r, s -> s.verdict().idleGapUs());
            table.row(
                    name,
                    r.right() + " of " + r.done(),
                    scaled(total.median(), 1, 0),
                    scaled(total.worst(), 1, 0),
                    scaled(of(r, s -> s.moved().sendingMs()).median(), 1, 0),
                    scaled(down.median(), 1e3, 1),
                    scaled(down.worst(), 1e3, 1),
                    scaled(paused.median(), 1e3, 1),
                    scaled(paused.worst(), 1e3, 1),
                    scaled(quiet.median(), 1e3, 1),
                    scaled(quiet.worst(), 1e3, 1));
        });
        return table;
    }

    /** The table of transferred data in MB (10^6 bytes), with one row per configuration. */
    static ReportTable bytes(Map<String, Result> results) {
        ReportTable table =
                new ReportTable("", "wire MB", "worst", "back MB", "worst", "RAM MB", "worst", "disk MB", "worst");
        results.forEach((name, r) -> {
            String[] cells = new String[9];
            cells[0] = name;
            List<ToLongFunction<Sample>> columns =
                    List.of(Sample::wireBytes, Sample::backBytes, s -> s.moved().ramBytes(), s -> s.moved()
                            .diskBytes());
            for (int c = 0; c < columns.size(); c++) {
                Summary summary = of(r, columns.get(c));
                cells[1 + 2 * c] = scaled(summary.median(), 1e6, 1);
                cells[2 + 2 * c] = scaled(summary.worst(), 1e6, 1);
            }
            table.row(cells);
        });
        return table;
    }

    /** Lists the problems, one per line. Empty if there were none. */
    static String problems(Map<String, Result> results) {
        StringBuilder text = new StringBuilder();
        results.forEach((name, r) -> {
            r.failures.forEach(f ->
                    text.append("- ").append(name).append(" failed: ").append(f).append('\n'));
            r.samples.stream().filter(s -> !s.verdict().right()).forEach(s -> text.append("- ")
                    .append(name)
                    .append(": ")
                    .append(s.verdict().wrong())
                    .append('\n'));
        });
        return text.toString();
    }

    private static Summary of(Result result, ToLongFunction<Sample> figure) {
        return Summary.of(result.samples.stream().map(figure::applyAsLong).toList());
    }

    private static String scaled(double value, double unit, int digits) {
        return Double.isNaN(value) ? "-" : String.format(Locale.ROOT, "%." + digits + "f", value / unit);
    }
}
