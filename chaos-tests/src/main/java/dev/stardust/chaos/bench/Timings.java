package dev.stardust.chaos.bench;

import dev.stardust.chaos.report.ReportTable;
import dev.stardust.chaos.report.Summary;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;

/**
 * Collects durations in milliseconds by label. The first value of each label is a warm-up and is excluded from the
 * median.
 */
public final class Timings {
    private final Map<String, List<Double>> tookMs = new LinkedHashMap<>();

    /** Runs the work, and records and returns its duration. */
    public double time(String what, Runnable work) {
        long beganNs = System.nanoTime();
        work.run();
        double ms = (System.nanoTime() - beganNs) / 1e6;
        add(what, ms);
        return ms;
    }

    public void add(String what, double ms) {
        tookMs.computeIfAbsent(what, none -> new ArrayList<>()).add(ms);
    }

    public Set<String> names() {
        return tookMs.keySet();
    }

    public double medianMs(String what) {
        return Summary.of(tookMs.get(what).stream().skip(1).toList()).median();
    }

    /** The median as a table cell, or empty if nothing was measured. */
    public String cell(String what) {
        return tookMs.containsKey(what) ? Long.toString(Math.round(medianMs(what))) : "";
    }

    /** The smallest and the largest value, as a table cell. */
    public String spread(String what) {
        var all = tookMs.get(what).stream()
                .skip(1)
                .mapToDouble(Double::doubleValue)
                .summaryStatistics();
        return Math.round(all.getMin()) + " to " + Math.round(all.getMax());
    }

    /** Returns a table of all labels, with the ratio of each median to that of the baseline. */
    public ReportTable comparedWith(String baseline) {
        ReportTable table = new ReportTable("", "median ms", "range", "ratio");
        names().forEach(name -> table.row(name, cell(name), spread(name), ratio(medianMs(name), medianMs(baseline))));
        return table;
    }

    public static String ratio(double one, double other) {
        return String.format(Locale.ROOT, "%.2f", one / other);
    }
}
