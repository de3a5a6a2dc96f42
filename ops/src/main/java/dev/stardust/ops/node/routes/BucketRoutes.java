package dev.stardust.ops.node.routes;

import dev.stardust.ops.api.Call;
import dev.stardust.ops.api.FileTask;
import dev.stardust.ops.api.JobTracker;
import dev.stardust.ops.api.Routes;
import dev.stardust.ops.cluster.backup.BackupService;
import dev.stardust.ops.cluster.backup.BucketService;
import dev.stardust.ops.cluster.backup.RestoreService;
import dev.stardust.ops.cluster.backup.ScheduleService;
import dev.stardust.ops.resource.Buckets;
import java.util.concurrent.CompletionStage;

/** Handles the API requests for backups in buckets, and for the buckets that the cluster uses. */
record BucketRoutes(
        JobTracker jobs,
        BackupService backups,
        ScheduleService schedules,
        RestoreService restores,
        BucketService buckets) {
    void addTo(Routes routes) {
        routes.on(Buckets.BACKUP, call -> inBackground(() -> backups.backUp(call.body(), call.job())))
                .on(
                        Buckets.BACKUPS,
                        call -> inBackground(() -> backups.backupsIn(url(call)).stream()
                                .map(backup ->
                                        new Buckets.StoredBackup(backup.name(), backup.cluster(), backup.encrypted()))
                                .toArray(Buckets.StoredBackup[]::new)))
                .on(Buckets.REMOVE_BACKUP, call -> inBackground(() -> backups.remove(url(call), call.word("backup"))))
                .on(Buckets.SCHEDULE, call -> schedules.schedule())
                .on(Buckets.SET_SCHEDULE, call -> inBackground(() -> schedules.setSchedule(call.body())))
                .on(Buckets.REMOVE_SCHEDULE, call -> inBackground(schedules::removeSchedule))
                .on(Buckets.RESTORE, call -> inBackground(() -> restores.restore(call.body(), call.job())))
                .on(Buckets.LIST, call -> buckets.list())
                .on(Buckets.DETACH, call -> inBackground(() -> buckets.detach(call.body(), call.job())));
    }

    /** A slow bucket must not occupy the node's I/O threads. */
    private <T> CompletionStage<T> inBackground(FileTask<T> work) {
        return jobs.run(() -> FileTask.done(work));
    }

    private static String url(Call<?> call) {
        return BucketService.normalize(call.word("url", ""));
    }
}
