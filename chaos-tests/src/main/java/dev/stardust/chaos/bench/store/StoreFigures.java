package dev.stardust.chaos.bench.store;

import dev.stardust.chaos.report.Report;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.ToDoubleFunction;

/** Collects the store benchmark's results for each tool and formats them as a table. */
final class StoreFigures {
    private static final String BORG = "borg";
    private static final double MB = 1e6;

    private final long dataBytes;
    private final Map<String, List<Round>> rounds = new LinkedHashMap<>();

    /**
     * The result of one round, in which a tool ingests and restores all images.
     *
     * @param repositoryBytes the total size of the repository's files
     */
    record Round(Timing ingest, long repositoryBytes, Timing restore) {}

    StoreFigures(long dataBytes) {
        this.dataBytes = dataBytes;
    }

    void add(String tool, Round round) {
        rounds.computeIfAbsent(tool, name -> new ArrayList<>()).add(round);
    }

    void addTo(Report report) {
        report.add(String.format(
                Locale.ROOT,
                "Four Debian images, %.0f MB without their holes, are ingested one by one into an empty repository,"
                        + " then restored and compared bit for bit. The tools alternate, the images are in the page"
                        + " cache, and figures are medians of %d rounds. Times include process start-up, except for"
                        + " *resident*, which is a warm process like a node.",
                dataBytes / MB,
                rounds.values().stream().mapToInt(List::size).max().orElse(0)));
        ReportTable table = new ReportTable(
                "",
                "ingest MB/s",
                "of borg",
                "CPU s",
                "of borg",
                "repository MB",
                "of borg",
                "restore all, s",
                "of borg");
        for (String tool : rounds.keySet()) {
            double rate = dataBytes / MB / median(tool, r -> r.ingest().wallS());
            table.row(
                    tool,
                    number("%.0f", rate),
                    number("%.2f", ofBorg(tool, r -> 1 / r.ingest().wallS())),
                    number("%.1f", median(tool, r -> r.ingest().cpuS())),
                    number("%.2f", ofBorg(tool, r -> r.ingest().cpuS())),
                    number("%.0f", median(tool, r -> r.repositoryBytes() / MB)),
                    number("%.2f", ofBorg(tool, Round::repositoryBytes)),
                    number("%.2f", median(tool, r -> r.restore().wallS())),
                    number("%.2f", ofBorg(tool, r -> r.restore().wallS())));
        }
        report.add(table);
    }

    private double median(String tool, ToDoubleFunction<Round> figure) {
        return Summary.of(rounds.get(tool).stream().map(figure::applyAsDouble).toList())
                .median();
    }

    private double ofBorg(String tool, ToDoubleFunction<Round> figure) {
        return rounds.keySet().stream()
                .filter(name -> name.startsWith(BORG))
                .findFirst()
                .map(borg -> median(tool, figure) / median(borg, figure))
                .orElse(Double.NaN);
    }

    private static String number(String format, double value) {
        return Double.isNaN(value) ? "" : String.format(Locale.ROOT, format, value);
    }
}
