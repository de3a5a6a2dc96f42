package dev.stardust.ops.cli.support;

import dev.stardust.ops.cli.CliException;
import java.math.BigDecimal;
import java.time.Clock;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.OffsetDateTime;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Parses a point in time in the forms that {@code docker logs --since} accepts. */
public final class PointInTime {
    private static final String NUMBER = "[0-9]{1,10}(?:\\.[0-9]{1,9})?";
    private static final Pattern PART = Pattern.compile("(" + NUMBER + ")(ms|[smhd])");
    private static final Pattern DURATION = Pattern.compile("(?:" + PART + "){1,5}");
    private static final Map<String, Long> UNIT_MS =
            Map.of("ms", 1L, "s", 1_000L, "m", 60_000L, "h", 3_600_000L, "d", 86_400_000L);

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
        if (text.matches(NUMBER)) {
            return milliseconds(text, "s");
        }
        if (DURATION.matcher(text).matches()) {
            long atMs = clock.millis();
            for (Matcher part = PART.matcher(text); part.find(); ) {
                atMs -= milliseconds(part.group(1), part.group(2));
            }
            return atMs;
        }
        return instant(text, clock).toEpochMilli();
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

    private static long milliseconds(String number, String unit) {
        return new BigDecimal(number)
                .multiply(BigDecimal.valueOf(UNIT_MS.get(unit)))
                .longValue();
    }
}
