package dev.stardust.ops.api.access;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.ops.resource.Tokens;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Clock;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class AuditLogTest {
    private static final Instant DAY = Instant.parse("2026-03-10T12:00:00Z");

    @TempDir
    Path directory;

    private static Tokens.AuditRecord record(int day, String token) {
        return new Tokens.AuditRecord(
                DAY.plus(Duration.ofDays(day)).toString(),
                "a",
                token,
                "127.0.0.1",
                null,
                "POST /vms",
                "day " + day,
                "accepted",
                null);
    }

    private static List<String> read(AuditLog log, String token, int limit) throws IOException {
        return log.read(Instant.EPOCH, Instant.MAX, token, limit).stream()
                .map(Tokens.AuditRecord::name)
                .toList();
    }

    @Test
    void keepsItsDaysAndReturnsTheLatestRecords() throws IOException {
        AuditLog log = new AuditLog(directory, Clock.systemUTC(), () -> 2);
        IntStream.range(0, 5).forEach(day -> log.add(record(day, day == 3 ? "bob" : "ann")));

        assertEquals(List.of("day 2", "day 3", "day 4"), read(log, null, 10));
        assertEquals(List.of("day 3", "day 4"), read(log, null, 2));
        assertEquals(List.of("day 2", "day 4"), read(log, "ann", 2));
    }

    @Test
    void aLineThatACrashHasCutOffCostsNoOtherRecord() throws IOException {
        AuditLog log = new AuditLog(directory, Clock.systemUTC(), () -> 2);
        Files.writeString(directory.resolve("2026-03-10.jsonl"), "{\"time\":\"2026-");
        log.add(record(0, "ann"));

        assertEquals(List.of("day 0"), read(log, null, 10));
    }
}
