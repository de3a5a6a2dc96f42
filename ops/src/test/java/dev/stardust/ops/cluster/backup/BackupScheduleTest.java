package dev.stardust.ops.cluster.backup;

import static org.junit.jupiter.api.Assertions.assertEquals;

import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.ops.resource.Buckets;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class BackupScheduleTest {
    private static final long HOUR_MS = 3_600_000;
    private static final Instant NOW = Instant.parse("2026-01-05T00:00:00Z");
    private static final long NOW_MS = NOW.toEpochMilli();

    private static Buckets.ScheduleRequest hourly(String url, int keepLast, int keepDaily) {
        return new Buckets.ScheduleRequest(url, 3_600, keepLast, keepDaily, true, false, null);
    }

    private static BackupSchedule after(int keepLast, int keepDaily, String... backups) {
        BackupSchedule schedule = BackupSchedule.of(hourly("a", keepLast, keepDaily), Optional.empty(), 1);
        for (String backup : backups) {
            schedule = schedule.succeeded(backup);
        }
        return schedule;
    }

    @Test
    void isDueAtOnceThenAfterTheIntervalAndSoonerAfterAFailure() {
        assertEquals(NOW_MS, after(1, 0).dueMs(NOW_MS));
        BackupSchedule ran = after(1, 0, BackupStore.nameAt(NOW));
        assertEquals(NOW_MS + HOUR_MS, ran.dueMs(NOW_MS + 1));
        assertEquals(NOW_MS + HOUR_MS / 6, ran.failed("down", NOW_MS).dueMs(NOW_MS));
        assertEquals(NOW_MS - 2 * HOUR_MS, ran.dueMs(NOW_MS - 2 * HOUR_MS), "the clock was wrong");
    }

    @Test
    void keepsTheLatestAndOneADay() {
        BackupSchedule schedule = after(
                2,
                2,
                "20260102-120000-000",
                "20260103-100000-000",
                "20260103-120000-000",
                "20260104-080000-000",
                "20260104-100000-000",
                "20260104-120000-000");
        assertEquals(
                List.of("20260104-080000-000", "20260103-100000-000", "20260102-120000-000"), schedule.expired(NOW));
    }

    @Test
    void partialBackupsDoNotDisplaceTheLatestCompleteOne() {
        BackupSchedule schedule =
                after(1, 0, "20260102-000000-000", "20260103-000000-000-partial", "20260104-000000-000-partial");
        assertEquals(List.of("20260103-000000-000-partial"), schedule.expired(NOW));
    }

    @Test
    void backupsWithoutBindsKeepTheIntervalAndTheRetention() {
        String latest = BackupStore.nameAt(NOW) + BackupStore.WITHOUT_BINDS;
        BackupSchedule schedule = after(1, 0, "20260102-000000-000", "20260103-000000-000-without-binds", latest);
        assertEquals(NOW_MS + HOUR_MS, schedule.dueMs(NOW_MS));
        assertEquals(List.of("20260103-000000-000-without-binds", "20260102-000000-000"), schedule.expired(NOW));
        assertEquals(
                List.of("20260103-000000-000-without-binds", "20260102-000000-000"),
                schedule.succeeded("20260105-010000-000-partial").expired(NOW));
    }

    @Test
    void isDueAtOnceWhenABindIsExcluded() {
        Optional<BackupSchedule> before = Optional.of(after(1, 0, BackupStore.nameAt(NOW)));
        Buckets.ScheduleRequest excluding = new Buckets.ScheduleRequest("a", 3_600, 1, 0, true, false, List.of("/srv"));
        assertEquals(NOW_MS, BackupSchedule.of(excluding, before, NOW_MS).dueMs(NOW_MS));
        assertEquals(
                NOW_MS + HOUR_MS,
                BackupSchedule.of(hourly("a", 2, 0), before, NOW_MS).dueMs(NOW_MS));
    }

    @Test
    void forgetsItsBackupsOnlyWhenTheUrlChanges() {
        Optional<BackupSchedule> before = Optional.of(after(1, 0, "20260102-000000-000"));
        assertEquals(
                before.get().backups(),
                BackupSchedule.of(hourly("a", 3, 0), before, NOW_MS).backups());
        assertEquals(
                List.of(), BackupSchedule.of(hourly("b", 3, 0), before, NOW_MS).backups());
    }
}
