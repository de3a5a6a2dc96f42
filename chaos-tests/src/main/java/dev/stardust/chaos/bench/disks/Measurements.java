package dev.stardust.chaos.bench.disks;

import dev.stardust.chaos.bench.Timings;
import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** Collects the figures of several rounds. The first figure of each kind is a warm-up, and is not counted. */
public final class Measurements {
    private final Map<String, Map<String, List<Double>>> figures = new LinkedHashMap<>();

    public void add(String what, String subject, double figure) {
        figures.computeIfAbsent(what, none -> new LinkedHashMap<>())
                .computeIfAbsent(subject, none -> new ArrayList<>())
                .add(figure);
    }

    /** Returns the medians, with their ratio to the first subject of the same kind. */
    public ReportTable table() {
        ReportTable table = new ReportTable("", "", "median", "range", "ratio");
        figures.forEach((what, subjects) -> {
            double baseline = median(subjects.values().iterator().next());
            subjects.forEach((subject, all) -> table.row(
                    what,
                    subject,
                    text(median(all)),
                    text(Collections.min(counted(all))) + " to " + text(Collections.max(counted(all))),
                    Timings.ratio(median(all), baseline)));
        });
        return table;
    }

    private static List<Double> counted(List<Double> all) {
        return all.subList(1, all.size());
    }

    private static double median(List<Double> all) {
        return Summary.of(counted(all)).median();
    }

    static String text(double figure) {
        return String.format(Locale.ROOT, figure < 100 ? "%.2f" : "%.0f", figure);
    }
}
