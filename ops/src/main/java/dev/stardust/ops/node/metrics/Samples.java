package dev.stardust.ops.node.metrics;

import java.util.ArrayList;
import java.util.List;

/** The values that one collector has read for one scrape. */
final class Samples {
    /** @param labels alternating names and values */
    record Sample(String name, String help, double value, List<String> labels, boolean isCounter) {}

    /** @param buckets the count for each upper bound, without the lower buckets, and then the rest */
    record Histogram(String name, String help, List<Double> bounds, List<Long> buckets, List<String> labels) {}

    private final List<Histogram> histograms = new ArrayList<>();
    private final List<Sample> all = new ArrayList<>();

    void add(String name, String help, Number value, String... labels) {
        all.add(new Sample(name, help, value.doubleValue(), List.of(labels), false));
    }

    /** Adds a counter, whose name gets the suffix {@code _total}. */
    void count(String name, String help, Number value, String... labels) {
        all.add(new Sample(name, help, value.doubleValue(), List.of(labels), true));
    }

    void flag(String name, String help, boolean value, String... labels) {
        add(name, help, value ? 1 : 0, labels);
    }

    void histogram(String name, String help, List<Double> bounds, List<Long> buckets, String... labels) {
        histograms.add(new Histogram(name, help, bounds, buckets, List.of(labels)));
    }

    List<Histogram> histograms() {
        return List.copyOf(histograms);
    }

    List<Sample> all() {
        return List.copyOf(all);
    }
}
