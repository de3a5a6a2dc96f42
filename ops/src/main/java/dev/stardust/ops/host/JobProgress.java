package dev.stardust.ops.host;

import dev.stardust.cluster.background.Background;
import dev.stardust.ops.api.Job;
import dev.stardust.vm.actor.HostDesk;
import dev.stardust.vm.actor.LongRequests;
import dev.stardust.vm.actor.ProgressMeter;
import dev.stardust.vm.catalog.Catalog;
import dev.stardust.vm.catalog.Kind;
import dev.stardust.vm.catalog.Picture;
import dev.stardust.vm.catalog.Placement;
import dev.stardust.vm.catalog.VolumeEntry;
import dev.stardust.vm.volume.HostTasks.Subject;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;

/** Shows in a job how far a host has come with storing a VM or a volume, and passes the job's cancellation on. */
public record JobProgress(Supplier<Catalog> catalog, Supplier<HostDesk> hostDesk) {
    private static final long INTERVAL_MS = 500;

    /** Follows a VM until {@code work} completes. {@code vm} may name something else, which has no progress. */
    public <T> CompletionStage<T> ofVm(Job job, String vm, CompletionStage<T> work) {
        follow(job, Subject.ofVm(vm), work.toCompletableFuture());
        return work;
    }

    public <T> CompletionStage<T> ofVolume(Job job, String volume, CompletionStage<T> work) {
        follow(job, Subject.ofVolume(volume), work.toCompletableFuture());
        return work;
    }

    private void follow(Job job, Subject subject, CompletableFuture<?> work) {
        Background.shared().after("job-progress", INTERVAL_MS, () -> {
            if (work.isDone()) {
                return;
            }
            Picture picture = catalog.get().now();
            hostOf(picture, subject)
                    .map(host -> new LongRequests(hostDesk.get(), picture, host, subject))
                    .ifPresent(host -> host.query(job.isCancelled())
                            .thenAccept(report -> show(job, report))
                            .whenComplete((shown, failure) -> follow(job, subject, work)));
        });
    }

    private static Optional<String> hostOf(Picture picture, Subject subject) {
        return subject.volume()
                ? picture.find(Kind.VOLUMES, subject.name()).map(VolumeEntry::host)
                : picture.find(Kind.PLACEMENTS, subject.name()).map(Placement::host);
    }

    private static void show(Job job, ProgressMeter.Report report) {
        job.allowCancel();
        if (report.totalBytes() > 0) {
            job.progress(report.doneBytes(), report.totalBytes());
        }
    }
}
