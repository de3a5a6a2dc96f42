package dev.stardust.cluster.text;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.Optional;
import java.util.OptionalInt;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class DurationsTest {
    @ParameterizedTest
    @CsvSource({
        "0s, PT0S, 0",
        "90s, PT90S, 90",
        "10m, PT10M, 600",
        "1.5h, PT90M, 5400",
        "1m30s, PT90S, 90",
        "7d, P7D, 604800",
        "1w, P7D, 604800",
        "250ms, PT0.25S, 1",
        ".5s, PT0.5S, 1",
        "1s5µs, PT1.000005S, 2",
        "99999d, P99999D, 2147483647"
    })
    void parsesDockerNotations(String text, Duration duration, int seconds) {
        assertEquals(Optional.of(duration), Durations.parse(text));
        assertEquals(OptionalInt.of(seconds), Durations.seconds(text));
    }

    @Test
    void capsADurationWhoseMillisecondsWouldOverflow() {
        assertEquals(
                Long.MAX_VALUE / 1000 - 1,
                Durations.parse("999999999999999w").orElseThrow().toMillis() / 1000);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "0", "10", "s", "-5m", "10x", "1m30", "1 m", "1M", "1e3s"})
    void rejectsOtherText(String text) {
        assertEquals(Optional.empty(), Durations.parse(text));
    }
}
