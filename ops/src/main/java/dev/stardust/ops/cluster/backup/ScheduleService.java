package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.protocol.ClusterException;
import dev.stardust.cluster.protocol.ErrorCode;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.vm.state.ClusterState;
import dev.stardust.vm.state.HostEntry;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Optional;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;

/** Reads and changes the schedule that {@link ScheduledBackups} follows. */
public record ScheduleService(
        Supplier<Identity> identity, Supplier<StateCache> stateCache, Supplier<BucketTier> bucketTier) {
    private static final int DEFAULT_KEEP_LAST = 7;

    /** Keeps the names of the retained backups within one value of the cluster state. */
    private static final int MAX_KEPT = 500;

    public CompletionStage<Buckets.Schedule> schedule() {
        return stateCache.get().shown().thenApply(this::describeSchedule);
    }

    /** Blocks. */
    public Buckets.Schedule removeSchedule() {
        return changeSchedule(before -> Optional.empty());
    }

    /** Blocks. */
    public Buckets.Schedule setSchedule(Buckets.ScheduleRequest request) throws IOException {
        int keepLast = request.keepLast() == 0 ? DEFAULT_KEEP_LAST : request.keepLast();
        if (request.everyS() < 1) {
            throw new ClusterException(ErrorCode.USAGE, "the interval of backups must be at least 1 second");
        }
        if (Math.min(keepLast, request.keepDaily()) < 0 || Math.max(keepLast, request.keepDaily()) > MAX_KEPT) {
            throw new ClusterException(
                    ErrorCode.USAGE, "the numbers of backups to keep must be between 0 and " + MAX_KEPT);
        }
        Buckets.ScheduleRequest settings = new Buckets.ScheduleRequest(
                BucketService.normalize(request.url()),
                request.everyS(),
                keepLast,
                request.keepDaily(),
                request.partial(),
                request.verify(),
                request.excludedBinds());
        WritableBinds.requireValid(settings.excludedBinds());
        if (!settings.excludedBinds().isEmpty()) {
            stateCache.get().now().requireLevel(HostEntry.SAFE_DEFAULTS_LEVEL); // Any host may become the leader.
        }
        new BackupRepository(identity.get(), stateCache.get(), bucketTier.get(), settings.url()).register();
        return changeSchedule(before -> Optional.of(BackupSchedule.of(settings, before, System.currentTimeMillis())));
    }

    private Buckets.Schedule changeSchedule(UnaryOperator<Optional<BackupSchedule>> change) {
        BackupSchedule.update(stateCache.get(), change);
        return describeSchedule(stateCache.get().current().toCompletableFuture().join());
    }

    private Buckets.Schedule describeSchedule(ClusterState state) {
        String latest = bucketTier.get().state().latestBackup().orElse(null);
        return BackupSchedule.in(state)
                .map(schedule -> new Buckets.Schedule(
                        schedule.settings(),
                        Instant.ofEpochMilli(schedule.dueMs(System.currentTimeMillis()))
                                .truncatedTo(ChronoUnit.SECONDS)
                                .toString(),
                        latest,
                        problemOf(schedule, state)))
                .orElse(new Buckets.Schedule(null, null, latest, ""));
    }

    private static String problemOf(BackupSchedule schedule, ClusterState state) {
        return !schedule.problem().isEmpty()
                ? schedule.problem()
                : WritableBinds.of(state.vms().values())
                        .without(schedule.settings().excludedBinds())
                        .problem()
                        .map(why -> "each backup is incomplete: " + why)
                        .orElse("");
    }
}
