package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.s3.BackupStore;
import dev.stardust.cluster.kv.Change;
import dev.stardust.cluster.kv.Op;
import dev.stardust.cluster.retry.RetryPolicy;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.vm.spec.SnapshotPolicy;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.Json;
import dev.stardust.vm.state.Kind;
import dev.stardust.vm.state.StateCache;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The cluster's backup schedule and its progress. It is in the cluster state, so a new leader continues it.
 *
 * @param sinceMs when backups to this URL were first scheduled
 * @param lastRunMs when the last successful run started, or when the last run failed; 0 before the first
 * @param problem why the last run failed; empty if it did not
 * @param backups the scheduled backups, oldest first. Retention never removes any other backup
 */
public record BackupSchedule(
        Buckets.ScheduleRequest settings, long sinceMs, long lastRunMs, String problem, List<String> backups) {
    private static final String SETTING = "bucket/schedule";
    private static final RetryPolicy AFTER_FAILURE = RetryPolicy.every(Duration.ofMinutes(10));

    public static Optional<BackupSchedule> in(ClusterState state) {
        return state.find(Kind.SETTINGS, SETTING).map(text -> Json.read(text, BackupSchedule.class));
    }

    /** Returns the schedule once the view has caught up with the leader. Blocks. */
    static Optional<BackupSchedule> current(StateCache stateCache) {
        return in(stateCache.current().toCompletableFuture().join());
    }

    /** Replaces the stored schedule, which is empty if there is none. Blocks. */
    public static void update(StateCache stateCache, UnaryOperator<Optional<BackupSchedule>> change) {
        stateCache
                .change("updating the backup schedule", state -> {
                    Op write = change.apply(in(state))
                            .map(next -> Kind.SETTINGS.put(SETTING, Json.write(next)))
                            .orElse(Kind.SETTINGS.delete(SETTING));
                    return new Change<>(List.of(state.unchanged(Kind.SETTINGS, SETTING)), List.of(write), null);
                })
                .toCompletableFuture()
                .join();
    }

    /** Returns the schedule with new settings. It keeps its progress unless the URL changes. Other excluded binds make a backup due at once, so that the alert reflects them. */
    public static BackupSchedule of(Buckets.ScheduleRequest settings, Optional<BackupSchedule> before, long nowMs) {
        return before.filter(old -> old.writesTo(settings.url()))
                .map(old -> new BackupSchedule(
                        settings,
                        old.sinceMs,
                        old.settings.excludedBinds().equals(settings.excludedBinds()) ? old.lastRunMs : 0,
                        old.problem,
                        old.backups))
                .orElse(new BackupSchedule(settings, nowMs, 0, "", List.of()));
    }

    public boolean writesTo(String url) {
        return settings.url().equals(url);
    }

    /** Returns when the next backup is due. A last run far in the future, from a wrong clock, does not delay it. */
    public long dueMs(long nowMs) {
        long everyMs = TimeUnit.SECONDS.toMillis(settings.everyS());
        long waitMs = problem.isEmpty() ? everyMs : Math.min(everyMs, AFTER_FAILURE.delayMs());
        return lastRunMs == 0 || lastRunMs > nowMs + waitMs ? nowMs : lastRunMs + waitMs;
    }

    public BackupSchedule succeeded(String backup) {
        return new BackupSchedule(
                settings,
                sinceMs,
                BackupStore.timeOf(backup).toEpochMilli(),
                "",
                Stream.concat(backups.stream(), Stream.of(backup)).sorted().toList());
    }

    public BackupSchedule failed(String why, long nowMs) {
        return new BackupSchedule(settings, sinceMs, nowMs, why, backups);
    }

    /** Returns the schedule after a backup was removed. */
    public BackupSchedule without(String backup) {
        return new BackupSchedule(
                settings,
                sinceMs,
                lastRunMs,
                problem,
                backups.stream().filter(name -> !name.equals(backup)).toList());
    }

    /** Returns the backups to remove. The latest that skipped no object stays, because it may be the last with a dead host's data. */
    public List<String> expired(Instant now) {
        SnapshotPolicy retention =
                new SnapshotPolicy(settings.everyS(), settings.keepLast(), 0, settings.keepDaily(), null);
        List<String> expired = new ArrayList<>(retention.expired(
                backups.stream().distinct().collect(Collectors.toMap(name -> name, BackupStore::timeOf)), now));
        backups.stream()
                .filter(name -> !name.endsWith(BackupStore.PARTIAL))
                .reduce((older, newer) -> newer)
                .ifPresent(expired::remove);
        return expired;
    }
}
