package dev.stardust.ops.cli.support;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.stardust.ops.apiclient.CliException;
import java.time.Clock;
import java.time.Instant;
import java.time.ZoneOffset;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class PointInTimeTest {
    private static final Clock CLOCK = Clock.fixed(Instant.parse("2026-01-02T12:00:00Z"), ZoneOffset.ofHours(2));

    @ParameterizedTest
    @CsvSource({
        "1h30m, 2026-01-02T10:30:00Z",
        "1.5s, 2026-01-02T11:59:58.500Z",
        "250ms, 2026-01-02T11:59:59.750Z",
        "9999999999d, 1970-01-01T00:00:00Z",
        "86400.5, 1970-01-02T00:00:00.500Z",
        "2026-01-01T05:00:00Z, 2026-01-01T05:00:00Z",
        "2026-01-01T05:00:00-01:00, 2026-01-01T06:00:00Z",
        "2026-01-01T05:00, 2026-01-01T03:00:00Z",
        "2026-01-01, 2025-12-31T22:00:00Z"
    })
    void acceptsDurationsTimesAndTimestamps(String text, Instant expected) {
        assertEquals(expected.toEpochMilli(), PointInTime.epochMs("--since", text, CLOCK));
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "yesterday", "-5m", "10x", "2026-13-01", "+999999999-01-01"})
    void rejectsAnythingElse(String text) {
        assertEquals(
                CliException.USAGE,
                assertThrows(CliException.class, () -> PointInTime.epochMs("--since", text, CLOCK))
                        .exitCode());
    }
}
