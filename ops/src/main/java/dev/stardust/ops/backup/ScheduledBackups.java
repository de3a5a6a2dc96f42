package dev.stardust.ops.backup;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.cluster.background.Background;
import dev.stardust.cluster.background.Lane;
import dev.stardust.cluster.protocol.Causes;
import dev.stardust.ops.member.BackupSchedule;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.resource.Buckets;
import java.io.IOException;
import java.time.Instant;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/**
 * Writes the scheduled backups while this node is the leader, and then removes those that have expired.
 *
 * <p>Internal: not part of the supported API.
 */
public final class ScheduledBackups implements AutoCloseable {
    private static final long POLL_MS = 1_000;
    private static final int MAX_PROBLEM_CHARS = 1_000;

    private final Lane lane = Background.shared().lane("scheduled-backups");

    /** @param node supplies the node while it is a cluster member */
    public ScheduledBackups(Supplier<Optional<Member>> node) {
        lane.every(POLL_MS, "the scheduled backup", () -> node.get().ifPresent(this::runIfDue));
    }

    private void runIfDue(Member member) {
        long nowMs = System.currentTimeMillis();
        Optional<BackupSchedule> due = BackupSchedule.in(member.catalog().now())
                .filter(schedule -> member.catalog().leaderTerm().isPresent() && schedule.dueMs(nowMs) <= nowMs);
        // This node's view may still lack the result of the last run.
        if (due.isPresent() && due.equals(current(member))) {
            run(member, due.get().settings());
        }
    }

    private void run(Member member, Buckets.ScheduleRequest settings) {
        String url = settings.url();
        CompletableFuture<Void> gcHold = new CompletableFuture<>();
        var unused = member.catalog().holding(() -> gcHold);
        try {
            Buckets.BackupResult result = BackupWriter.backUp(
                    member, new Buckets.BackupRequest(url, settings.partial(), settings.verify()), Progress.NONE);
            result.warnings().forEach(warning -> report(member, "backup " + result.name() + ": " + warning));
            update(member, url, schedule -> schedule.succeeded(result.name()));
        } catch (IOException | RuntimeException e) {
            if (!lane.isShutdown()) {
                String why = "the scheduled backup to " + url + " failed: " + Causes.text(e);
                report(member, why);
                update(
                        member,
                        url,
                        schedule -> schedule.failed(
                                why.substring(0, Math.min(why.length(), MAX_PROBLEM_CHARS)),
                                System.currentTimeMillis()));
            }
        } finally {
            gcHold.complete(null);
        }
        current(member)
                .filter(schedule -> schedule.writesTo(url) && schedule.problem().isEmpty())
                .ifPresent(schedule -> schedule.expired(Instant.now()).forEach(backup -> expire(member, url, backup)));
    }

    /** A backup that cannot be removed stays in the schedule, so the next run tries again. */
    private static void expire(Member member, String url, String backup) {
        try {
            remove(member, url, backup);
            report(member, "backup " + backup + " has expired, and was removed from " + url);
        } catch (IOException | RuntimeException e) {
            report(member, "cannot remove the expired backup " + backup + ": " + Causes.text(e));
        }
    }

    /** Removes any backup of this cluster, so that it no longer counts towards the retention. */
    static void remove(Member member, String url, String backup) throws IOException {
        new BackupRepository(member, url).remove(backup);
        update(member, url, schedule -> schedule.without(backup));
    }

    /** Leaves a schedule alone that has been turned off or given another URL. */
    private static void update(Member member, String url, UnaryOperator<BackupSchedule> change) {
        BackupSchedule.update(
                member.catalog(),
                stored -> stored.map(schedule -> schedule.writesTo(url) ? change.apply(schedule) : schedule));
    }

    static Optional<BackupSchedule> current(Member member) {
        return BackupSchedule.in(
                member.catalog().current().toCompletableFuture().join());
    }

    private static void report(Member member, String text) {
        member.keepers().events().add("cluster", "", text);
    }

    @Override
    public void close() {
        lane.shutdownNow();
    }
}
