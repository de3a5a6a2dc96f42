package dev.stardust.cluster.text;

import java.math.BigDecimal;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses durations as Docker and Compose write them, such as {@code 90s}, {@code 1.5h}, {@code 1m30s} and {@code 7d}. */
public final class Durations {
    private static final Pattern PART = Pattern.compile("(" + Sizes.NUMBER + ")(ns|us|ms|s|m|h|d|w)");

    /** Matches text that {@link #parse} accepts, for schemas. */
    public static final Pattern PATTERN = Pattern.compile("(" + PART + "){1,8}");

    private static final Map<String, String> SECONDS = Map.of(
            "ns", "1e-9", "us", "1e-6", "ms", "1e-3", "s", "1", "m", "60", "h", "3600", "d", "86400", "w", "604800");

    /** Longer durations are capped, so that their milliseconds fit into a {@code long}. */
    private static final BigDecimal MAX_SECONDS = BigDecimal.valueOf(Long.MAX_VALUE / 1000 - 1);

    private Durations() {}

    /** Returns empty for other text, including a number without a unit. */
    public static Optional<Duration> parse(String text) {
        BigDecimal seconds = BigDecimal.ZERO;
        Matcher part = PART.matcher(text.replace("µs", "us"));
        int parsed = 0;
        do {
            if (!part.region(parsed, text.length()).lookingAt()) {
                return Optional.empty();
            }
            seconds = seconds.add(new BigDecimal(part.group(1)).multiply(new BigDecimal(SECONDS.get(part.group(2)))));
            parsed = part.end();
        } while (parsed < text.length());
        BigDecimal[] split = seconds.min(MAX_SECONDS).divideAndRemainder(BigDecimal.ONE);
        return Optional.of(Duration.ofSeconds(
                split[0].longValue(), split[1].movePointRight(9).longValue()));
    }

    /** Like {@link #parse}, in seconds. It rounds up, because 0 often means "never", and caps the result to an {@code int}. */
    public static OptionalInt seconds(String text) {
        return parse(text).stream()
                .mapToInt(time -> (int) Math.min(
                        Integer.MAX_VALUE, time.plusSeconds(1).minusNanos(1).toSeconds()))
                .findAny();
    }
}
