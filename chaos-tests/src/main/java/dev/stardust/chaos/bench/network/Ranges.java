package dev.stardust.chaos.bench.network;

import java.util.Collections;
import java.util.List;
import java.util.Locale;

/** Formats the spread of measurements for a table. */
final class Ranges {
    private Ranges() {}

    static String of(String format, List<Double> values) {
        return String.format(Locale.ROOT, format + " to " + format, Collections.min(values), Collections.max(values));
    }
}
