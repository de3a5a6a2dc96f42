package dev.stardust.ops.cli.support;

import dev.stardust.cluster.text.Durations;
import dev.stardust.ops.apiclient.CliException;
import java.time.Clock;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;

/** Parses a point in time in the forms that {@code docker logs --since} accepts. */
public final class PointInTime {
    private static final String TIMESTAMP = "[0-9]{1,10}(?:\\.[0-9]{1,9})?";

    private PointInTime() {}

    /** Milliseconds since the epoch, at least 0. A duration counts back from now; a time without an offset is local. */
    public static long epochMs(String option, String text, Clock clock) {
        try {
            return Math.max(0, parse(text, clock));
        } catch (DateTimeException | ArithmeticException e) {
            throw new CliException(
                    CliException.USAGE,
                    option
                            + " must be a duration like 10m or 1h30m, a time like 2026-01-02T15:04:05Z, or a Unix timestamp, not '"
                            + Printable.of(text) + "'");
        }
    }

    private static long parse(String text, Clock clock) {
        if (text.matches(TIMESTAMP)) {
            return Durations.parse(text + "s").orElseThrow().toMillis();
        }
        return Durations.parse(text).map(ago -> clock.millis() - ago.toMillis()).orElseGet(() -> instant(text, clock)
                .toEpochMilli());
    }

    private static Instant instant(String text, Clock clock) {
        if (text.matches(".*T.*[Z+-].*")) {
            return OffsetDateTime.parse(text).toInstant();
        }
        LocalDateTime local = text.contains("T")
                ? LocalDateTime.parse(text)
                : LocalDate.parse(text).atStartOfDay();
        return local.atZone(clock.getZone()).toInstant();
    }
}
