package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.resource.Buckets;
import java.io.IOException;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** Writes the scheduled backups while this node is the leader, and then removes those that have expired. */
public final class ScheduledBackups implements AutoCloseable {
    private static final long POLL_MS = 1_000;
    private static final int MAX_PROBLEM_CHARS = 1_000;

    private final Lane lane = Background.shared().lane("scheduled-backups");

    /** @param runner is empty while the node is not a cluster member */
    public ScheduledBackups(Supplier<Optional<BackupRunner>> runner) {
        lane.every(POLL_MS, "the scheduled backup", () -> runner.get().ifPresent(this::runIfDue));
    }

    private void runIfDue(BackupRunner runner) {
        long nowMs = System.currentTimeMillis();
        Optional<BackupSchedule> due = BackupSchedule.in(runner.stateCache().now())
                .filter(schedule -> runner.stateCache().leaderTerm().isPresent() && schedule.dueMs(nowMs) <= nowMs);
        // This node's view may still lack the result of the last run.
        if (due.isPresent() && due.equals(BackupSchedule.current(runner.stateCache()))) {
            run(runner, due.get().settings());
        }
    }

    private void run(BackupRunner runner, Buckets.ScheduleRequest settings) {
        String url = settings.url();
        CompletableFuture<Void> gcHold = new CompletableFuture<>();
        var unused = runner.stateCache().holding(() -> gcHold);
        try {
            Buckets.BackupResult result = runner.backUp(
                            new Buckets.BackupRequest(
                                    url, settings.partial(), settings.verify(), settings.excludedBinds()),
                            Progress.NONE)
                    .result();
            result.warnings().forEach(warning -> runner.report("backup " + result.name() + ": " + warning));
            // Also for an incomplete backup, which a retry would not complete.
            runner.updateSchedule(url, schedule -> schedule.succeeded(result.name()));
        } catch (IOException | RuntimeException e) {
            if (!lane.isShutdown()) {
                String why = "the scheduled backup to " + url + " failed: " + Causes.text(e);
                runner.report(why);
                runner.updateSchedule(
                        url,
                        schedule -> schedule.failed(
                                why.substring(0, Math.min(why.length(), MAX_PROBLEM_CHARS)),
                                System.currentTimeMillis()));
            }
        } finally {
            gcHold.complete(null);
        }
        BackupSchedule.current(runner.stateCache())
                .filter(schedule -> schedule.writesTo(url) && schedule.problem().isEmpty())
                .ifPresent(schedule -> schedule.expired(Instant.now()).forEach(backup -> expire(runner, url, backup)));
    }

    /** A backup that cannot be removed stays in the schedule, so the next run tries again. */
    private static void expire(BackupRunner runner, String url, String backup) {
        try {
            runner.remove(url, backup);
            runner.report("backup " + backup + " has expired, and was removed from " + url);
        } catch (IOException | RuntimeException e) {
            runner.report("cannot remove the expired backup " + backup + ": " + Causes.text(e));
        }
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
