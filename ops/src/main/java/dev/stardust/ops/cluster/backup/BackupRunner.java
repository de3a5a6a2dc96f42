package dev.stardust.ops.cluster.backup;

import dev.stardust.chunk.manifest.Progress;
import dev.stardust.chunk.ring.ChunkNode;
import dev.stardust.chunk.s3.BucketTier;
import dev.stardust.cluster.event.EventLog;
import dev.stardust.ops.resource.Buckets;
import dev.stardust.ops.setup.config.Identity;
import dev.stardust.vm.state.StateCache;
import java.io.IOException;
import java.util.function.UnaryOperator;

/** Writes and removes this cluster's backups, and records the results in the schedule and the event log. Methods block. */
public record BackupRunner(
        Identity identity,
        StateCache stateCache,
        ChunkNode chunkNode,
        BucketTier bucketTier,
        EventLog eventLog,
        BackupCapture.Factory captures) {
    /** Writes a backup to the request's URL, which must be normalized. */
    BackupWriter.Outcome backUp(Buckets.BackupRequest request, Progress progress) throws IOException {
        BackupRepository target = repository(request.url());
        target.register(); // Fails before any guest is paused.
        synchronized (bucketTier.backupLock()) {
            BackupWriter.Outcome outcome = new BackupWriter(
                            chunkNode,
                            bucketTier,
                            captures.create(request.partial()),
                            target.store(),
                            request,
                            progress)
                    .run();
            target.recordLatest();
            report("backup " + outcome.result().name() + " was written to " + request.url());
            outcome.problem().ifPresent(this::report);
            return outcome;
        }
    }

    /** Removes any backup of this cluster, so that it no longer counts towards the retention. */
    void remove(String url, String backup) throws IOException {
        repository(url).remove(backup);
        updateSchedule(url, schedule -> schedule.without(backup));
    }

    /** Leaves a schedule alone that has been turned off or given another URL. */
    void updateSchedule(String url, UnaryOperator<BackupSchedule> change) {
        BackupSchedule.update(
                stateCache,
                stored -> stored.map(schedule -> schedule.writesTo(url) ? change.apply(schedule) : schedule));
    }

    void report(String text) {
        eventLog.add("cluster", "", text);
    }

    BackupRepository repository(String url) {
        return new BackupRepository(identity, stateCache, bucketTier, url);
    }
}
